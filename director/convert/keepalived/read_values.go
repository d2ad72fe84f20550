package keepalived

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// notes collects the notes of an import. Its methods read the values of
// statements and add a note for a value that is not valid.
type notes struct {
	convert.Notes
	mail bool // there are mail recipients

	programs []program // all that commandLine has read
}

// noteDropped adds a note about a statement that is missing in the output.
func (ns *notes) noteDropped(n *node, format string, args ...any) {
	ns.Dropped(n.Position, "%s: %s", n.key(), fmt.Sprintf(format, args...))
}

// note adds a note about a statement that works differently in ipvsd, without a
// loss for the user.
func (ns *notes) note(n *node, format string, args ...any) {
	ns.Info(n.Position, "%s: %s", n.key(), fmt.Sprintf(format, args...))
}

// unneeded adds a setting to those that ipvsd does not need.
func (ns *notes) unneeded(n *node, name string) { ns.Unneeded(n.Position, name) }

// drop adds the note for a statement that is not converted.
func (ns *notes) drop(n *node, list []unsupported) {
	for _, u := range list {
		for w := range strings.FieldsSeq(u.words) {
			begin, open := strings.CutSuffix(w, "*")
			if n.key() != w && !(open && strings.HasPrefix(n.key(), begin)) {
				continue
			}
			switch difference, onlyNote := strings.CutPrefix(u.text, differs); {
			case u.text == "", u.text == fixedARP && n.arg(0) == "0":
				ns.unneeded(n, n.key())
			case onlyNote:
				ns.note(n, "%s", difference)
			default:
				ns.noteDropped(n, "%s", u.text)
			}
			return
		}
	}
	ns.noteDropped(n, "unknown keyword; not imported")
}

// dropRest calls drop for all statements of a block that are not in handled.
func (ns *notes) dropRest(n *node, handled string, list []unsupported) {
	for _, c := range n.body {
		if !slices.Contains(strings.Fields(handled), c.key()) {
			ns.drop(c, list)
		}
	}
}

// set sets a key and moves the comments of the original statement to it. n may
// be nil.
func set(t *emit.Table, n *node, key string, value any) {
	if n == nil {
		t.Set(key, value)
	} else {
		t.Move(&n.Comments, key, value)
	}
}

// interfaceOf reads the name of an interface. n may be nil.
func (ns *notes) interfaceOf(n *node) string {
	if n == nil {
		return ""
	}
	return ns.interfaceName(n, n.arg(0))
}

func (ns *notes) interfaceName(n *node, text string) string {
	return ns.InterfaceName(n.Position, n.key()+": ", text)
}

// number reads an integer argument of a statement and checks its limits.
func (ns *notes) number(n *node, i int, def, least, most int64) int64 {
	v, err := strconv.ParseInt(n.arg(i), 10, 64)
	if err != nil || v < least || v > most {
		ns.noteDropped(n, "%q is not a number from %d to %d; the output has %d", n.arg(i), least, most, def)
		return def
	}
	return v
}

// longest is the maximum of all timers, far above any reasonable value.
const longest = 365 * 24 * time.Hour

// timer reads a time in seconds, which may have a fraction. It returns the
// default if n is nil.
func (ns *notes) timer(n *node, def time.Duration) time.Duration {
	if n == nil {
		return def
	}
	v, err := strconv.ParseFloat(n.arg(0), 64)
	if err != nil || math.IsNaN(v) || v < 0 || v > longest.Seconds() {
		ns.noteDropped(n, "%q is not a number of seconds; the output has %s", n.arg(0), def)
		return def
	}
	return time.Duration(math.Round(v*1e6)) * time.Microsecond
}

// wait reads a timer that must not be zero.
func (ns *notes) wait(n *node, def time.Duration) time.Duration {
	d := ns.timer(n, def)
	if d == 0 {
		ns.noteDropped(n, "it can't be 0 in ipvsd; the output has %s", def)
	}
	return cmp.Or(d, def)
}

// enabled reads a boolean statement. A statement without a value is true; nil
// is false.
func enabled(n *node) bool {
	return n != nil && !slices.Contains([]string{"off", "false", "no"}, strings.ToLower(n.arg(0)))
}

var (
	quotedText = convert.Pattern(`'[^']*'|"[^"]*"`)
	// shellSyntax matches what is probably meant for a shell. A single & within a word is not: URLs have it.
	shellSyntax = convert.Pattern("\\|+|[;<>`]|&&| &|\\$\\(")
	// noProgram matches a command line that doesn't begin with a program.
	noProgram = convert.Pattern(`^\s*(?:[(<>]|\w+=|(?:\[\[|[!{.]|case|cd|command|exec|exit|for|if|source|while)(?: |$))`)
)

// commandLine returns the program of a statement and its arguments. n may be nil.
// Both are in one word, in quotes if it has spaces; the name of a user may follow.
// A program without a path is searched for in the same way as keepalived does.
// keepalived 2 uses no shell, but keepalived 1 did, so a line that looks like one for a shell is reported.
func (ns *notes) commandLine(n *node) []string {
	if n == nil {
		return nil
	}
	words := append(escaped(n.text), "", "")
	line := words[1]
	argv := escaped(line)
	if len(argv) == 0 || strings.Trim(argv[0], " ") == "" {
		ns.noteDropped(n, "no program is given")
		return nil
	}
	if user := words[2]; user != "" && user != "root" {
		ns.noteDropped(n, "%q is not passed to the program, as in keepalived; if it is an argument and not a user name, "+
			"put it and the program into one pair of quotes", user)
	}
	if noProgram().MatchString(line) {
		ns.noteDropped(n, "only a shell can run this line, so keepalived 2 disables it; ipvsd will run it with /bin/bash: "+
			"check that you want that")
		argv = []string{"/bin/bash", "-c", line}
	} else if syntax := shellSyntax().FindString(quotedText().ReplaceAllString(line, "")); syntax != "" {
		ns.noteDropped(n, "keepalived 2 uses no shell and passes %s to the program; so does the output. "+
			"If the line is meant for a shell, put it into a script", strings.TrimSpace(syntax))
	}
	if !strings.HasPrefix(argv[0], "/") {
		argv = append([]string{"/usr/bin/env"}, argv...)
	}
	ns.programs = append(ns.programs, program{n, argv})
	return argv
}
