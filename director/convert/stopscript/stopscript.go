// Package stopscript finds the lines with which a script stops, kills or restarts keepalived to cause a failover.
// They do nothing once ipvsd moves the VIPs. The package only reads text, so it misses a command that a script computes.
package stopscript

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// Page is the part of the manual about such scripts.
const Page = `"Scripts that stop keepalived" in docs/migrating-from-keepalived.md`

// These limits end the search in scripts that call themselves, or whose variables grow.
const (
	maxDepth    = 12
	maxFiles    = 64
	maxCommands = 20_000
	maxWord     = 1024
	maxScript   = 256 << 10
	maxNesting  = 1000 // in calls of the parser, and in nodes of the syntax tree
)

// Stop is a command that stops keepalived.
type Stop struct {
	File    string // "": it is on the command line itself
	Line    int
	Command string
	remote  bool // through ssh
}

// String names the command, its place and the consequence.
func (s Stop) String() string {
	place := ""
	if s.File != "" {
		place = fmt.Sprintf(" in %s:%d", s.File, s.Line)
	}
	return fmt.Sprintf("%q%s causes no failover when ipvsd moves the VIPs", s.Command, place)
}

// Replacement says what to write instead, in a tracked script or in one whose exit status moves no VIP.
func (s Stop) Replacement(tracked bool) string {
	const fault = "/run/ipvsd/fault"
	if s.remote {
		return "remove it, because the directors elect the active one; see " + Page
	}
	if tracked {
		return `let the script end with "exit 1" instead, and set weight = 0 in its [[cluster.track]]; see ` + Page
	}
	command := "echo 1 >" + fault
	if strings.Contains(s.Command, "restart") {
		command += "; sleep 5; rm " + fault
	}
	return fmt.Sprintf("write %q instead, and add a [[cluster.track]] with file = %q and weight = 0; see %s", command, fault, Page)
}

// Result is what a search has found.
type Result struct {
	Stops  []Stop
	Unread []string // scripts that are missing, closed, too large, in an unknown language or no regular files

	// Suspects are the scripts that mention keepalived, but weren't searched to their end.
	Suspects []string
}

// Reader reads a file within the limits of the options.
type Reader func(path string, o safefile.ReadOptions) ([]byte, error)

// Finder reads and parses each file once, and remembers its results, because many real servers have the same program.
type Finder struct {
	results   map[string]Result
	load      func(file string) source
	lookPath  func(name string) string
	parse     func(text string) parsed
	fragments func(text string) []fragment
}

// source is the beginning of a script, or "" for a compiled program.
type source struct {
	text     string
	complete bool
}

type parsed struct {
	commands []simpleCommand
	complete bool
}

// NewFinder returns a Finder for the commands of one configuration.
func NewFinder(read Reader) Finder {
	return Finder{
		results:   map[string]Result{},
		load:      cached(read.source),
		lookPath:  cached(read.lookPath),
		fragments: cached(findFragments),
		parse: cached(func(text string) parsed {
			commands, err := splitCommands(text)
			return parsed{commands, err == nil}
		}),
	}
}

// cached returns a function that calls f once for each argument.
func cached[T any](f func(string) T) func(string) T {
	known := map[string]T{}
	return func(key string) T {
		if _, ok := known[key]; !ok {
			known[key] = f(key)
		}
		return known[key]
	}
}

// Find searches a command line, the scripts that it runs, and those that they run by a full path.
func (f Finder) Find(argv []string) Result {
	key := strings.Join(argv, "\x00")
	if known, ok := f.results[key]; ok {
		return known
	}
	s := search{Finder: f, seen: map[string]bool{}}
	s.command(scope{vars: map[string]string{}}, argv, "")
	f.results[key] = s.Result
	return s.Result
}

type search struct {
	Result
	Finder
	seen     map[string]bool // scripts with their arguments
	commands int
}

// scope is the place of a command, and the variables that are known there.
type scope struct {
	file   string
	line   int
	depth  int
	remote bool
	vars   map[string]string
}

// shell searches a text in the shell's language, which begins at the line of the scope. It reports whether it got to the end.
func (s *search) shell(at scope, text string) bool {
	if at.depth++; at.depth > maxDepth {
		return false
	}
	script, first := s.parse(text), at.line
	for _, c := range script.commands {
		if s.commands++; s.commands > maxCommands {
			return false
		}
		at.line = first + c.line
		words := expand(c.words, at.vars)
		input := expand([]string{c.input}, at.vars)[0]
		assign(at.vars, words, input)
		s.command(at, words, input)
	}
	return script.complete
}

// command searches one command. input has the earlier commands of its pipeline.
func (s *search) command(at scope, words []string, input string) {
	if words = unwrap(words); len(words) == 0 {
		return
	}
	name, args := path.Base(words[0]), words[1:]
	line := strings.Join(words, " ")
	switch {
	case stopsKeepalived(unwrap(strings.Fields(line)), input): // a variable may hold several words
		s.add(at, line)
	case name == "ssh":
		at.remote = true
		if hostAndCommand := skipOptions(args, "-p", "-i", "-l", "-o", "-F"); len(hostAndCommand) > 1 {
			s.shell(at, strings.Join(hostAndCommand[1:], " "))
		}
	case isShell(name) || isOtherLanguage(name):
		s.interpreter(at, name, args)
	case path.IsAbs(words[0]):
		s.script(at, "", words)
	case at.file == "" && !isShellWord(name):
		s.script(at, "", append([]string{s.lookPath(words[0])}, args...))
	}
}

func (s *search) add(at scope, command string) {
	stop := Stop{File: at.file, Line: at.line, Command: command, remote: at.remote}
	if !slices.Contains(s.Stops, stop) {
		s.Stops = append(s.Stops, stop)
	}
}

// lookPath returns the file of a program in systemd's PATH, or the name if there is none.
func (read Reader) lookPath(name string) string {
	for _, dir := range []string{"/usr/local/sbin/", "/usr/local/bin/", "/usr/sbin/", "/usr/bin/"} {
		if _, err := read(dir+name, safefile.ReadOptions{Head: true}); err == nil {
			return dir + name
		}
	}
	return name
}

// interpreter searches what a program such as bash or python3 is told to run.
func (s *search) interpreter(at scope, name string, args []string) {
	option := slices.IndexFunc(args, inlineOption().MatchString)
	rest := skipOptions(args, "-o")
	ownOption := option < len(args)-len(rest) || name == "su" // and not one of the script
	switch {
	case option >= 0 && option+1 < len(args) && ownOption:
		s.text(at, name, args[option+1])
	case stopsKeepalived(rest, ""): // the init script
		s.add(at, strings.Join(rest, " "))
	case len(rest) > 0:
		s.script(at, name, rest)
	}
}

// script searches the file argv[0]. Without an interpreter, its first line names one.
func (s *search) script(at scope, interpreter string, argv []string) {
	key := strings.Join(argv, "\x00")
	if at.remote || s.seen[key] || len(s.seen) >= maxFiles {
		return
	}
	s.seen[key] = true
	file := s.load(argv[0])
	// What a script calls is mostly a compiled program, which may be on the director only.
	matters := at.file == "" || path.Ext(argv[0]) == ".sh" || file.text != ""
	if !file.complete && matters {
		s.unread(argv[0], file.text)
	}
	if interpreter != "." && interpreter != "source" {
		at.vars = maps.Clone(at.vars)
		for i, arg := range argv {
			at.vars[strconv.Itoa(i)] = arg
		}
	}
	if interpreter == "" && strings.HasPrefix(file.text, "#!") {
		interpreter, _, _ = strings.Cut(file.text, "\n")
	}
	at.file = argv[0]
	at.line = 1
	s.text(at, interpreter, file.text)
}

func (s *search) text(at scope, interpreter, text string) {
	if isOtherLanguage(interpreter) {
		s.literals(at, text)
	} else if !s.shell(at, text) && at.file != "" {
		s.unread(at.file, text)
	}
}

func (s *search) unread(file, text string) {
	if !slices.Contains(s.Unread, file) {
		s.Unread = append(s.Unread, file)
	}
	if strings.Contains(text, "keepalived") && !slices.Contains(s.Suspects, file) {
		s.Suspects = append(s.Suspects, file)
	}
}

func (read Reader) source(file string) source {
	if !path.IsAbs(file) {
		return source{}
	}
	if magic, _ := read(file, safefile.ReadOptions{Limit: 4, Head: true}); string(magic) == "\x7fELF" {
		ofSystem := slices.Contains([]string{"/bin", "/sbin", "/usr/bin", "/usr/sbin"}, path.Dir(file))
		return source{complete: ofSystem}
	}
	data, err := read(file, safefile.ReadOptions{Limit: maxScript, Head: true})
	if err != nil {
		return source{}
	}
	plain, err := escape.Text(data)
	return source{string(plain), err == nil && len(data) < maxScript}
}
