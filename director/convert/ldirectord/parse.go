package ldirectord

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

var (
	directive = convert.Pattern(`^([A-Za-z0-9_-]+)[\s\v]*=[\s\v]*(.*)`)
	noEqual   = convert.Pattern(`^([A-Za-z0-9]+)(?:[ \t]*:[ \t]*|[ \t]+)([^=:].*)$`)
	hidden    = convert.Pattern(`(?i)((?:passwd|password|secret)\s*=\s*).+`)
)

// blanks are the characters that Perl's \s matches within a line.
const blanks = " \t\r\f\v"

// reader parses the lines of a file.
type reader struct {
	*parsed
	cur     *virtual     // the section of the last lines, even if ldirectord would not accept them there
	inside  bool         // ldirectord is in that section, too
	pending []string     // comments that belong to the next directive
	began   bool         // a directive was seen
	latin   map[int]bool // the lines that aren't UTF-8
	last    *item        // the virtual line if it was the last line, else nil
}

func parse(f convert.File, opts convert.Options, loading bool) *parsed {
	r := &reader{parsed: &parsed{name: f.Name, opts: opts, loading: loading, hosts: map[hostQuery]netip.Addr{}}, latin: map[int]bool{}}
	text := r.decode(f.Data)
	if text != "" {
		for i, line := range strings.Split(strings.TrimSuffix(text, "\n"), "\n") {
			r.line(i+1, line)
		}
	}
	r.tail = r.pending
	if r.last != nil {
		r.refuse(r.last.line, "the last line of the file is a virtual, which ldirectord rejects as a duplicate of itself||; add its real servers, or remove it")
	}
	r.finish()
	return r.parsed
}

// decode converts the file to UTF-8 text with Unix line ends. Old files have comments in Latin-1.
func (r *reader) decode(data []byte) string {
	data, err := escape.Text(data)
	if err != nil {
		r.refuseDropped(1, "ldirectord rejects this encoding: %v", err)
	}
	lines := strings.Split(string(data), "\n")
	for i, l := range lines {
		if !utf8.ValidString(l) {
			lines[i], r.latin[i+1] = fromLatin1(l), true
			r.remark(i+1, "|this line isn't UTF-8; its characters were read as Latin-1 (ISO 8859-1)")
		}
	}
	return convert.PlainSpaces(strings.Join(lines, "\n"))
}

// line parses one line as ldirectord does: as part of the current section if it
// is indented by 4 spaces, and else as a global directive or a new section.
func (r *reader) line(n int, text string) {
	r.last = nil
	trimmed := strings.Trim(text, blanks)
	if strings.HasPrefix(trimmed, "#") {
		r.comment(trimmed)
		return
	}
	code, _, _ := strings.Cut(strings.ReplaceAll(text, "\t", "    "), "#")
	in := outside
	if r.inside = r.inside && strings.HasPrefix(code, "    ") && len(code) > 4; r.inside {
		in, text = section, strings.TrimLeft(code, " ")
	}
	m := directive().FindStringSubmatch(text)
	if value, ok := strings.CutPrefix(text, "supervised"); ok && in == outside && m == nil { // it needs no value
		m = []string{text, "supervised", value}
		if strings.Trim(value, blanks) == "" {
			m[2] = "yes"
		}
	}
	switch {
	case trimmed == "" && in == section:
		r.refuse(n, "ldirectord rejects an empty line that starts with spaces|; it was left out|; remove them")
	case trimmed == "":
		r.gap()
	case m != nil && allowed(m[1], in):
		r.enter(n, in, m[1], m[2], trimmed)
	default:
		r.guess(n, trimmed, in == section || strings.ContainsRune(blanks, rune(text[0])))
	}
}

// guess parses a line that ldirectord rejects by its probable meaning.
func (r *reader) guess(n int, trimmed string, indented bool) {
	m := directive().FindStringSubmatch(trimmed)
	equal := m != nil
	if !equal {
		m = append(noEqual().FindStringSubmatch(trimmed), "", "", "")
	}
	name := strings.ToLower(m[1])
	in, as, cure := global, "a global directive", fmt.Sprintf("write %s=… at the start of the line", name)
	switch {
	case allowed(name, heading):
		in, as = heading, "a new virtual service"
	case r.cur != nil && allowed(name, section) && (indented || equal && !allowed(name, global)):
		in, as = section, fmt.Sprintf("part of the virtual service in line %d", r.cur.line)
		cure = fmt.Sprintf("write %s=… after 4 spaces or a tab, with no empty line or global directive between it and line %d",
			name, r.cur.line)
	case !allowed(name, global) || !equal && indented:
		r.refuseDropped(n, "this is not a directive; ldirectord rejects this line|. It was left out"+
			"|. Write NAME=VALUE with a name from its manual, or begin a comment with #")
		r.began = true
		return
	}
	r.refuse(n, "ldirectord rejects this line because of its spelling or indentation|; it was read as %s|; %s", as, cure)
	r.enter(n, in, name, m[2], trimmed)
}

// shorten limits the length of a text for a message.
func shorten(s string) string {
	if r := []rune(s); len(r) > 60 {
		return string(r[:60]) + "…"
	}
	return s
}

func (r *reader) comment(text string) {
	text = strings.TrimPrefix(strings.TrimLeft(text, "#"), " ")
	r.pending = append(r.pending, hidden().ReplaceAllString(text, "$1…"))
}

// gap handles an empty line. Comments above the first directive are about the
// whole file if an empty line follows them.
func (r *reader) gap() {
	if !r.began && len(r.pending) > 0 {
		r.head = append(append(r.head, r.pending...), "")
		r.pending = nil
	}
}

// enter adds a directive to its place.
func (r *reader) enter(n int, in where, name, value, text string) {
	_, full, ok := strings.Cut(text, "=")
	if !ok {
		full = value
	}
	i := &item{line: n, name: name, value: value, full: strings.Trim(full, blanks), latin: r.latin[n]}
	i.Above = r.pending
	_, i.After = splitComment(i.full)
	r.pending, r.began = nil, true
	if in == section {
		i.value, _, _ = strings.Cut(value, "#")
	}
	switch {
	case allowed(name, heading):
		r.cur = &virtual{item: i, v6: name == "virtual6"}
		r.virtuals = append(r.virtuals, r.cur)
		r.inside, r.last = true, i
		r.identify(r.cur)
	case name == "real" || name == "real6":
		r.cur.lines = append(r.cur.lines, realLine{item: i})
	case in == section:
		if strings.HasPrefix(name, "fallback") && name != "fallbackcommand" {
			if _, why := strictFallback(i.value); why != "" {
				r.refuse(i.line, "%s: %s; ldirectord rejects this line", name, why)
			}
		}
		r.read(i, r.cur)
		r.cur.items.add(i)
	default:
		r.read(i, nil)
		if name == "fallback" || name == "fallback6" {
			r.fallback(i, name == "fallback6", "tcp", "udp")
		}
		if file := unquote(value); name == "execute" && file != "" && !slices.Contains(r.execute, file) {
			r.execute = append(r.execute, file)
		}
		r.globals.add(i)
	}
}
