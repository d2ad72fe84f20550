package keepalived

import (
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ipvsd/ipvsd/director/convert"
)

// Limits for the expansion of variables and repetitions, so that a mistake in
// the file does not exhaust the memory. What the files have themselves doesn't count.
const (
	maxStatements = 200_000
	maxLine       = 64 << 10
	maxDepth      = 32
	maxSteps      = 1_000_000
	maxFiles      = 1000
)

// statement is one line as keepalived's parser sees it: variables are replaced,
// comments are removed, and a brace is always a statement of its own.
type statement struct {
	convert.Position
	text    string
	comment string // comment after the statement, or a comment on its own line
	only    bool   // the line has only a comment
	cond    string // "main" for "@main", "^main" for "@^main"; "": unconditional
}

// source converts files into statements. It processes includes, variables,
// repetitions, conditions, comments and braces.
type source struct {
	im    *importer
	vars  map[string][]statement // the lines of each variable's value
	out   []statement
	steps int
	plain int      // statements and steps that the lines of the files take without any expansion
	open  []string // files that are being read, to detect include loops
}

// read adds a file and everything that it includes.
func (s *source) read(f convert.File) {
	if len(s.open) >= maxDepth || len(s.im.files) > maxFiles {
		s.im.Dropped(convert.Position{File: f.Name, Line: 1}, "more than %d files are included, or more than %d levels deep; this one isn't read", maxFiles, maxDepth)
		return
	}
	s.open = append(s.open, f.Name)
	defer func() { s.open = s.open[:len(s.open)-1] }()
	var parts []statement // the lines that a backslash joins
	for i, line := range strings.Split(f.Text(), "\n") {
		l := statement{Position: convert.Position{File: f.Name, Line: i + 1}}
		var more bool
		l.text, l.comment, more = stripComment(s.plainQuotes(l, line))
		if strings.ContainsRune(l.text, utf8.RuneError) {
			s.im.Dropped(l.Position, "this line isn't UTF-8, so the output lacks some of its characters; save the file in UTF-8")
		}
		s.plain += 2 + 2*strings.Count(l.text, "{") + 2*strings.Count(l.text, "}")
		if parts = append(parts, l); more {
			continue
		}
		if s.im.cut {
			return
		}
		s.join(parts)
		parts = nil
	}
	if len(parts) > 0 {
		s.join(parts)
	}
}

// join processes lines that a backslash joins. The value of a variable keeps its
// lines.
func (s *source) join(parts []statement) {
	l := parts[0]
	if m := definition().FindStringSubmatch(l.text); m != nil {
		parts[0].text = m[3]
		s.define(l, m[1], m[2], parts)
		return
	}
	for _, p := range parts[1:] {
		if len(l.text) < maxLine {
			l.text, l.comment = l.text+" "+p.text, p.comment
		}
	}
	if len(l.text) >= maxLine {
		s.im.Dropped(l.Position, "this line is longer than %d KB; it isn't imported", maxLine>>10)
		return
	}
	s.line(l, 0)
}

// typographic matches a value in the quotes of a word processor, if no other quote or comment is before it.
var typographic = convert.Pattern(`^([^"'#!“”„‘’]*\s)[“”„‘]([^"]*)[“”’](\s.*)?$`)

// plainQuotes replaces such quotes, which text from a web page has.
func (s *source) plainQuotes(l statement, line string) string {
	if !strings.ContainsAny(line, "“”’") {
		return line
	}
	m := typographic().FindStringSubmatch(line)
	if m == nil {
		return line
	}
	s.im.Info(l.Position, "keepalived treats typographic quotes as part of the value; the import read them as \"")
	return m[1] + `"` + m[2] + `"` + m[3]
}

// stripComment splits a line into text and comment. A comment begins with # or
// ! outside double quotes. more reports whether the line continues on the next
// one.
func stripComment(line string) (text, comment string, more bool) {
	quoted := false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\' && strings.TrimSpace(line[i+1:]) == "":
			return strings.TrimSpace(line[:i]), "", true
		case c == '\\' && !quoted && (line[i+1] == '#' || line[i+1] == '!'):
			line = line[:i] + line[i+1:]
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case !quoted && (c == '#' || c == '!'):
			// Both "##### text" and "#text" become "text".
			comment = strings.TrimRight(strings.TrimLeft(line[i:], "#!"), " ")
			comment, more = strings.CutSuffix(strings.TrimPrefix(comment, " "), `\`)
			return strings.TrimSpace(line[:i]), strings.TrimRight(comment, " "), more
		}
	}
	return strings.TrimSpace(line), "", false
}

// add appends a finished statement.
func (s *source) add(l statement) {
	if len(s.out) >= maxStatements+s.plain {
		s.stop(l)
		return
	}
	s.out = append(s.out, l)
}

// stop stops reading a file that exceeds the limits.
func (s *source) stop(l statement) {
	if !s.im.cut {
		s.im.Dropped(l.Position, "the file grows by more than %d lines through its variables and repetitions; what is below this line isn't imported", maxStatements)
	}
	s.im.cut = true
}

// line processes one line and the lines that result from it.
func (s *source) line(l statement, depth int) {
	s.steps++
	if s.im.cut || depth > maxDepth || s.steps > maxSteps+s.plain || len(l.text) > maxLine {
		s.stop(l)
		return
	}
	if l.text == "" {
		if l.comment != "" {
			l.only = true
			s.add(l)
		}
		return
	}
	if strings.HasPrefix(l.text, "@") {
		l.cond, l.text, _ = strings.Cut(l.text[1:], " ")
		l.text = strings.TrimSpace(l.text)
		s.line(l, depth+1)
		return
	}
	if m := definition().FindStringSubmatch(l.text); m != nil {
		body := l
		body.text = m[3]
		s.define(l, l.cond, m[2], []statement{body})
		return
	}
	if s.repeat(l, depth) || s.substitute(l, depth) {
		return
	}
	if m := includeLine().FindStringSubmatch(l.text); m != nil {
		s.include(l, strings.Trim(strings.TrimSpace(m[1]), `"`))
		return
	}
	s.split(l)
}

// includeLine matches an include. The variants of the keyword only differ in
// which files must exist.
var includeLine = convert.Pattern(`^include[rmwba]?(?: (.*))?$`)

// include reads the files that match a pattern. The pattern is relative to the
// including file.
func (s *source) include(l statement, pattern string) {
	if l.comment != "" {
		s.add(statement{Position: l.Position, comment: l.comment, only: true})
	}
	if pattern == "" {
		s.im.Dropped(l.Position, "include: no file is given")
		return
	}
	found := false
	for _, p := range braces(pattern, 0) {
		if !path.IsAbs(p) {
			p = path.Join(path.Dir(l.File), p)
		}
		names := []string{p}
		if strings.ContainsAny(p, "*?[") {
			names, _ = s.im.opts.GlobFiles(p) // an invalid pattern matches nothing
		}
		for _, name := range names {
			if slices.ContainsFunc(s.open, func(open string) bool { return path.Clean(open) == path.Clean(name) }) {
				s.im.Dropped(l.Position, "include: %s includes itself; not read again", name)
				return
			}
			found = true
			data, err := s.im.opts.ReadFile(name)
			if err != nil {
				s.im.Dropped(l.Position, "include: %v; its content isn't imported", err)
				continue
			}
			s.im.files = append(s.im.files, convert.File{Name: name})
			s.read(convert.File{Name: name, Data: data})
		}
	}
	if !found {
		s.im.Dropped(l.Position, "include: no file matches %s", pattern)
	}
}

// braces expands "a{b,c}d" to "abd" and "acd".
func braces(pattern string, depth int) []string {
	from := strings.IndexByte(pattern, '{')
	to := strings.IndexByte(pattern, '}')
	if from < 0 || to < from || depth > 4 {
		return []string{pattern}
	}
	var list []string
	for alt := range strings.SplitSeq(pattern[from+1:to], ",") {
		list = append(list, braces(pattern[:from]+alt+pattern[to+1:], depth+1)...)
	}
	return list
}

// split splits a line at its braces. Each brace is a statement of its own,
// wherever it is. Braces in double quotes and those of undefined variables are
// text.
func (s *source) split(l statement) {
	rest, quoted, begin := l.text, false, 0
	part := func(text string) {
		if text = strings.TrimSpace(text); text != "" {
			p := l
			p.text = text
			s.add(p)
			l.comment = "" // the comment belongs to the first part
		}
	}
	for i := 0; i < len(rest); i++ {
		switch c := rest[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '$' && strings.HasPrefix(rest[i:], "${") && strings.Contains(rest[i:], "}"):
			i += strings.IndexByte(rest[i:], '}')
		case c == '{' || c == '}':
			part(rest[begin:i])
			part(rest[i : i+1])
			begin = i + 1
		}
	}
	part(rest[begin:])
}
