package keepalived

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
)

var (
	// definition matches "$NAME=VALUE", with or without a condition such as "@main".
	definition   = convert.Pattern(`^(?:@(\S*)\s+)?\$([A-Za-z_][A-Za-z0-9_]*)=\s*(.*)`)
	variableName = convert.Pattern(`^[A-Za-z_][A-Za-z0-9_]*$`)
	// reference matches "${NAME}", and "$NAME", which only a space ends.
	reference  = convert.Pattern(`^\$(?:\{([^}]*)\}|([^ {][^ ]*))`)
	repetition = convert.Pattern(`^~(SEQx?|LST)\(([^)]*)\)\s*(.*)`)
	// valueSet matches "{VALUE, VALUE}" or "VALUE".
	valueSet = convert.Pattern(`\{([^}]*)\}|[^,\s][^,]*`)
)

// define sets a variable. References in its value are resolved when the
// variable is used, so they may change in between.
func (s *source) define(l statement, cond, name string, body []statement) {
	if cond != "" {
		if _, was := s.vars[name]; was {
			s.im.Dropped(l.Position, "@%s: $%s already has a value, which the output uses; "+
				"this one is for a different configuration id", cond, name)
			return
		}
		s.im.Dropped(l.Position, "@%s: this value of $%s is for one configuration id only; the output has it for all directors", cond, name)
	}
	if len(body) > 1 && body[0].text == "" {
		body = body[1:]
	}
	s.vars[name] = body
}

// find returns the place and the value of the first variable in a line that has a
// value.
func (s *source) find(l statement) (begin, end int, body []statement, ok bool) {
	for i := range len(l.text) {
		if l.text[i] != '$' {
			continue
		}
		if m := reference().FindStringSubmatch(l.text[i:]); m != nil {
			if body, ok := s.value(l, m[1]+m[2]); ok {
				return i, i + len(m[0]), body, true
			}
		}
	}
	return 0, 0, nil, false
}

// value returns the value of a variable, including keepalived's predefined
// ones.
func (s *source) value(l statement, name string) ([]statement, bool) {
	text, predefined := map[string]string{"_HASH": "#", "_BANG": "!"}[name]
	if name == "_PWD" {
		text, predefined = path.Dir(l.File), true
		if !path.IsAbs(text) {
			s.im.Info(l.Position, "${_PWD}: the output has a directory below /etc/keepalived, because the file was given without its directory")
			text = path.Join("/etc/keepalived", text)
		}
	}
	if predefined {
		return []statement{{text: text}}, true
	}
	body, ok := s.vars[name]
	return body, ok
}

// substitute replaces the first variable of a line and processes the resulting
// lines. It returns false if there is no variable.
func (s *source) substitute(l statement, depth int) bool {
	begin, end, body, ok := s.find(l)
	if !ok {
		return false
	}
	before, after := l.text[:begin], l.text[end:]
	if len(body) == 1 {
		l.text = strings.TrimSpace(before + body[0].text + after)
		s.line(l, depth+1)
		return true
	}
	for i, b := range body {
		if i == 0 {
			b.text = strings.TrimSpace(before + b.text)
		}
		if i == len(body)-1 {
			b.text = strings.TrimSpace(b.text + after)
		}
		b.cond = cmp.Or(b.cond, l.cond)
		s.line(b, depth+1)
	}
	if l.comment != "" {
		s.add(statement{Position: l.Position, comment: l.comment, only: true})
	}
	return true
}

// repeat handles a line that begins with ~SEQ(…), ~SEQx(…) or ~LST(…). It
// processes the rest of the line once for each value. It returns false for
// other lines.
func (s *source) repeat(l statement, depth int) bool {
	m := repetition().FindStringSubmatch(l.text)
	if m == nil {
		return false
	}
	args := s.flat(l, m[2], 0)
	sets := valueList(args)
	if m[1] != "LST" {
		sets = sequence(args, m[1] == "SEQx")
	}
	if len(sets) < 2 {
		s.im.Dropped(l.Position, "~%s(%s): can't be parsed; the line isn't imported", m[1], m[2])
		return true
	}
	for _, set := range sets[1:] {
		for i, name := range sets[0] {
			s.vars[name] = []statement{{text: set[i]}}
		}
		next := l
		next.text = m[3]
		s.line(next, depth+1)
		if s.im.cut {
			break
		}
		l.comment = ""
	}
	return true
}

// flat replaces the variables in a text that must remain a single line.
func (s *source) flat(l statement, text string, depth int) string {
	l.text = text
	begin, end, body, ok := s.find(l)
	if !ok || depth > maxDepth || len(text) > maxLine {
		return text
	}
	return s.flat(l, text[:begin]+body[0].text+text[end:], depth+1)
}

// sequence parses "NAME, [START, [STEP,]] END". It returns the name and all values,
// or nil.
func sequence(args string, hex bool) [][]string {
	words := strings.Split(args, ",")
	var n []int64
	for _, w := range words[1:] {
		v, err := strconv.ParseInt(strings.TrimSpace(w), 0, 32)
		if err != nil {
			return nil
		}
		n = append(n, v)
	}
	name := strings.TrimSpace(words[0])
	if !variableName().MatchString(name) || len(n) < 1 || len(n) > 3 {
		return nil
	}
	start, step, end := int64(1), int64(1), n[len(n)-1]
	if end < 0 {
		start = -1
	}
	if len(n) > 1 {
		start = n[0]
	}
	if end < start {
		step = -1
	}
	if len(n) == 3 {
		step = n[1]
	}
	if step == 0 || (end-start)/step > maxStatements {
		return nil
	}
	base := 10
	if hex {
		base = 16
	}
	sets := [][]string{{name}}
	for v := start; step > 0 && v <= end || step < 0 && v >= end; v += step {
		sets = append(sets, []string{strconv.FormatInt(v, base)})
	}
	return sets
}

// valueList parses "NAME, VALUE, …" or "{NAME, NAME}, {VALUE, VALUE}, …". It
// returns the names and all values, or nil.
func valueList(args string) (sets [][]string) {
	for _, m := range valueSet().FindAllStringSubmatch(args, -1) {
		set := strings.Split(cmp.Or(m[1], m[0]), ",")
		for i, w := range set {
			set[i] = strings.TrimSpace(w)
		}
		sets = append(sets, set)
	}
	invalid := func(name string) bool { return !variableName().MatchString(name) }
	incomplete := func(set []string) bool { return len(set) != len(sets[0]) }
	if slices.ContainsFunc(sets, incomplete) || len(sets) > 0 && slices.ContainsFunc(sets[0], invalid) {
		return nil
	}
	return sets
}
