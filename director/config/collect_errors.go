package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// Problem is one error in a file. Text says what is wrong and what would be
// correct.
type Problem struct {
	File string
	Line int // 0: the whole file
	Text string

	Key    string // the key with which Text begins; it may be empty although there is one
	Denied bool   // this user may not read the file

	Undeliverable bool // a warning about an address to which the kernel delivers no client from the network

	Unusable checker.NamedFile `json:"-"` // the file of a check or hook whose repair ends the error; may be zero
}

// TextFor returns the text for a reader who gave the value of a key in another way, such as a flag. It doesn't begin with that key.
func (p Problem) TextFor(key string) string {
	if p.Key != key {
		return p.Text
	}
	return strings.TrimPrefix(p.Text, key+": ")
}

func (p Problem) String() string {
	if p.Line == 0 {
		return fmt.Sprintf("%s: %s", p.File, p.Text)
	}
	return fmt.Sprintf("%s:%d: %s", p.File, p.Line, p.Text)
}

// Errors is the error type of Load and Parse. It has all errors of the file,
// sorted by line.
type Errors []Problem

// maxLines is the number of errors after which nobody reads on.
const maxLines = 50

// Error returns one error per line, and counts those after the first 50.
func (e Errors) Error() string {
	var lines []string
	for _, p := range e[:min(len(e), maxLines)] {
		lines = append(lines, p.String())
	}
	if len(e) > maxLines {
		lines = append(lines, fmt.Sprintf("%s: %d more are not shown", e[maxLines].File, len(e)-maxLines))
	}
	return strings.Join(lines, "\n")
}

// Remaining returns the errors without those about a file that can be used by now.
func (e Errors) Remaining() Errors {
	return slices.DeleteFunc(slices.Clone(e), func(p Problem) bool { return p.Unusable.Path != "" && p.Unusable.Validate() == nil })
}

// Warning is a setting that is legal but probably not intended.
type Warning = Problem

// diagnostics collects the errors and warnings of one file and of those that it
// includes. Its methods also read values that many tables have, such as numbers.
type diagnostics struct {
	file     string
	included []string   // the files that it includes; see linesPerFile
	texts    []fileText // of those that could be read
	packed   []fileText // replaces the file and those that it includes; see Unpack
	syntax   []Problem
	problems []Problem
	unusable int // how many of problems are about files that no director needs to start; see Load
	warnings []Warning
	urls     []urlInFile // that no message may repeat

	invalid  map[keyPlace]bool    // keys that have a problem; later checks ignore their values
	prefixes map[*position]string // put before key names in messages, such as "fallback." for an inline table, where "address" alone would be ambiguous

	retrying  int  // how many of the virtual services so far have retry
	markPorts bool // real servers of a firewall mark may have a port that the kernel doesn't use, as ldirectord gives them

	here  *hostInfo // the machine whose files and addresses are checked; nil: none (Parse)
	specs map[checker.Spec]*checkedSpec
}

type keyPlace struct {
	table *position
	key   string
}

func newDiagnostics(file string, here *hostInfo) *diagnostics {
	return &diagnostics{
		file: file, here: here, invalid: make(map[keyPlace]bool), prefixes: make(map[*position]string),
		specs: make(map[checker.Spec]*checkedSpec),
	}
}

func (r *diagnostics) errorf(line int, format string, args ...any) {
	r.problems = append(r.problems, Problem{File: r.file, Line: line, Text: fmt.Sprintf(format, args...)})
}

func (r *diagnostics) warnf(line int, format string, args ...any) {
	r.warnings = append(r.warnings, Warning{File: r.file, Line: line, Text: fmt.Sprintf(format, args...)})
}

// tableInFile is a *position, or a pointer to a raw table.
type tableInFile interface{ where() *position }

// keyErrorf reports a problem with one key of a table, at the line of the key or,
// if the key is missing, of the table. It marks the key as invalid.
func (r *diagnostics) keyErrorf(t tableInFile, key, format string, args ...any) {
	at := t.where()
	r.invalid[keyPlace{at, key}] = true
	r.errorf(at.lineOf(key), "%s%s: %s", r.prefixes[at], key, fmt.Sprintf(format, args...))
	r.problems[len(r.problems)-1].Key = r.prefixes[at] + key
}

// markUnusable says that the last problem is about a file that no director needs to start.
func (r *diagnostics) markUnusable(file checker.NamedFile) {
	r.unusable++
	r.problems[len(r.problems)-1].Unusable = file
}

// refuses reports whether the file has an error with which no director starts.
func (r *diagnostics) refuses() bool { return len(r.syntax)+len(r.problems) > r.unusable }

// keyWarnf is like warnf for the key in a line.
func (r *diagnostics) keyWarnf(line int, key, format string, args ...any) {
	r.warnings = append(r.warnings, Warning{File: r.file, Line: line, Key: key, Text: key + ": " + fmt.Sprintf(format, args...)})
}

func (r *diagnostics) isInvalid(t tableInFile, key string) bool {
	return r.invalid[keyPlace{t.where(), key}]
}

// given reports whether a table has a key with a valid value.
func (r *diagnostics) given(t *position, key string) bool { return t.has(key) && !r.isInvalid(t, key) }

// place returns the file and the line for a line number.
func (r *diagnostics) place(line int) (string, int) {
	if i := line / linesPerFile; i > 0 {
		return r.included[i-1], line % linesPerFile
	}
	return r.file, line
}

// at names a line in a message about another line.
func (r *diagnostics) at(line int) string {
	file, n := r.place(line)
	if len(r.included) == 0 {
		return fmt.Sprintf("line %d", n)
	}
	return fmt.Sprintf("line %d of %s", n, file)
}

// allErrors returns the problems by line. It omits other problems on a line with a
// syntax error, because they follow from that error.
func (r *diagnostics) allErrors() Errors {
	others := slices.DeleteFunc(r.problems, func(p Problem) bool {
		return slices.ContainsFunc(r.syntax, func(s Problem) bool { return s.Line == p.Line })
	})
	return r.sorted(append(r.syntax, others...))
}

// sorted returns problems by line, each with its file and without duplicates.
func (r *diagnostics) sorted(list []Problem) []Problem {
	slices.SortStableFunc(list, func(a, b Problem) int { return cmp.Compare(a.Line, b.Line) })
	for i := range list {
		list[i].Text = withoutURLs(list[i], r.urls)
		list[i].File, list[i].Line = r.place(list[i].Line)
		list[i].Text = escape.Message(list[i].Text)
	}
	return unique(list)
}

// unique removes duplicates.
func unique[S ~[]E, E comparable](list S) S {
	seen := make(map[E]bool, len(list))
	return slices.DeleteFunc(list, func(e E) bool {
		was := seen[e]
		seen[e] = true
		return was
	})
}

// number returns a number within limits, or the default.
func (r *diagnostics) number(t tableInFile, key string, n *int, def, least, most int) int {
	if n == nil {
		return def
	}
	r.limit(t, key, *n, least, most)
	return *n
}

// limit reports a number that is out of range.
func (r *diagnostics) limit(t tableInFile, key string, n, least, most int) {
	if n < least || n > most {
		r.keyErrorf(t, key, "%d is out of range; write a number from %d to %d", n, least, most)
	}
}

// positive reports a duration of zero.
func (r *diagnostics) positive(t tableInFile, key string, d time.Duration) {
	if d == 0 {
		r.keyErrorf(t, key, "zero; write a duration such as %s = \"1s\"", key)
	}
}

// word returns the index of a word in a list of known words.
func (r *diagnostics) word(t tableInFile, key, word string, known []string) int {
	i := slices.Index(known, word)
	if i < 0 {
		r.keyErrorf(t, key, "%q is not known; %s", word, didYouMean(word, known))
	}
	return max(i, 0)
}
