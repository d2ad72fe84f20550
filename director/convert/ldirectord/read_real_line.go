package ldirectord

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
)

// server is the content of one real line.
type server struct {
	from, to string // to is "" if there is no range
	port     string // "" if the file has none
	forward  string
	weight   string // "" if the file has none
	request  string
	receive  string
	lower    string
	upper    string
}

// Parts of a real line as ldirectord searches for them. The first pattern is
// not anchored, so it may match anywhere in the line.
var (
	realStart  = convert.Pattern(`(\d+\.\d+\.\d+\.\d+|[A-Za-z0-9.-]+|\[[0-9A-fa-f:]+\])(?:->(\d+\.\d+\.\d+\.\d+|[A-Za-z0-9.-]+|\[[0-9A-fa-f:]+\]))?(?::([A-Za-z0-9_-]+))?[\s\v]+(.*)`)
	realWeight = convert.Pattern(`[\s\v]+(\d+)(.*)`)
	realTexts  = convert.Pattern(`[\s\v]+"(.*)"[, ][\s\v]*"(.*)"(.*)`)
	realLower  = convert.Pattern(`[\s\v]+l:(\d+)(.*)`)
	realUpper  = convert.Pattern(`[\s\v]+u:(\d+)(.*)`)
)

// strictReal parses a line in the same way as ldirectord. at is the position of
// the host.
func strictReal(value string) (s server, at int, problem string) {
	m := realStart().FindStringSubmatch(value)
	if m == nil {
		return s, 0, "this must be a host, with or without a port, and a forwarding method"
	}
	at = len(value) - len(m[0])
	s.from, s.to, s.port = m[1], m[2], m[3]
	left := m[4]
	s.forward = run(left, wordChars)
	if methods[s.forward] == "" {
		return s, at, "the forwarding method must be gate, masq or ipip"
	}
	_, left, _ = strings.Cut(left, s.forward)
	take := func(re *regexp.Regexp, into ...*string) {
		if m := re.FindStringSubmatch(left); m != nil {
			for i, p := range into {
				*p = m[i+1]
			}
			left = m[len(m)-1]
		}
	}
	take(realWeight(), &s.weight)
	take(realTexts(), &s.request, &s.receive)
	if strings.HasPrefix(s.request, "/") {
		// ldirectord finds this / with another pattern match, which discards the
		// results of the previous one: the text to receive, and the rest of the line.
		s.request, s.receive = "", ""
		return s, at, ""
	}
	take(realLower(), &s.lower)
	take(realUpper(), &s.upper)
	if left = strings.Trim(left, blanks); left != "" {
		return s, at, fmt.Sprintf("%q at the end is not valid", shorten(left))
	}
	return s, at, ""
}

// Words of a real line as people write them.
var (
	meantHost  = convert.Pattern(`^(?:([0-9A-Za-z._-]+?)(?:->([0-9A-Za-z._-]+?))?(?:::?([0-9A-Za-z_-]+))?|\[([0-9A-Fa-f:.]+)\](?:->\[?([0-9A-Fa-f:.]+)\]?)?(?::([0-9A-Za-z_-]+))?|([0-9A-Fa-f]*:[0-9A-Fa-f:.]*))$`)
	meantWord  = convert.Pattern(`"([^"]*)"|([^\s\v,]+)`)
	threshold  = convert.Pattern(`^([lu]):(\d+)$`)
	spacedPort = convert.Pattern(`^(\S+)\s+(:\d+\s)`)
)

// lenientReal parses a line word by word, in any order. ok says that it
// understands all of them. odd is a word that ldirectord silently ignores.
func lenientReal(value string) (s server, odd string, ok bool) {
	value, _ = splitComment(value)
	value = spacedPort().ReplaceAllString(strings.Trim(value, blanks), "$1$2")
	host, words, _ := strings.Cut(strings.ReplaceAll(value, "\t", " "), " ")
	m := meantHost().FindStringSubmatch(strings.TrimSuffix(host, ","))
	if m == nil {
		return s, "", false
	}
	s.from, s.to, s.port = m[1], m[2], m[3]
	if six := m[4] + m[7]; six != "" {
		s.from, s.to, s.port = "["+six+"]", m[5], m[6]
	}
	texts := []*string{&s.request, &s.receive}
	for _, w := range meantWord().FindAllStringSubmatch(words, -1) {
		word := w[1] + w[2]
		method := strings.ToLower(word)
		method = cmp.Or(methodAliases[method], method)
		switch t := threshold().FindStringSubmatch(word); {
		case t != nil && t[1] == "l":
			s.lower = t[2]
		case t != nil:
			s.upper = t[2]
		case s.forward == "" && methods[method] != "":
			s.forward = method
		case s.forward == "":
			return s, odd, false
		case w[2] == "" && len(texts) > 0:
			*texts[0] = word
			texts = texts[1:]
		case strings.Trim(word, digits) == "" && s.weight == "":
			s.weight = word
		case word == "-w":
			odd = word
		default:
			return s, odd, false
		}
	}
	return s, odd, s.forward != ""
}

// real parses a real line. It prefers the probable meaning to ldirectord's
// interpretation, and adds a note if they differ.
func (p *parsed) real(i *item, v *virtual) (server, bool) {
	if (i.name == "real6") != v.v6 {
		p.refuse(i.line, "in a %s it must be %s; ldirectord rejects this line|. It was read as that", v.name, withIPv6Suffix("real", v.v6))
	}
	strict, at, refused := strictReal(i.value)
	if refused == "" {
		refused = p.resolvable(strict, v)
	}
	meant, odd, understood := lenientReal(i.value)
	sane := understood && p.resolvable(meant, v) == ""
	switch {
	case refused != "" && sane:
		p.refuse(i.line, "%s; ldirectord rejects this line|. It was read as %s|. Did you mean %[2]s?", refused, meant)
	case refused != "":
		p.refuseDropped(i.line, "%s; ldirectord rejects this line|. The real server is in the output as a comment", refused)
	case sane && !same(strict, meant) && p.loading:
		return p.asLdirectord(i.line, strict, meant), true
	case sane && !same(strict, meant):
		p.remark(i.line, "ldirectord reads %s; the output has what it probably means: %s", strict, meant)
	case sane && odd != "":
		p.remark(i.line, "ldirectord ignores %s and reads the number after it as the weight|; so does the output", odd)
	case !sane && (at > 0 || !understood):
		p.remark(i.line, "ldirectord reads %s|; so does the output", strict)
	}
	if refused == "" && !sane {
		return strict, true
	}
	return meant, sane
}

// asLdirectord returns the server that a director gets for a line that ldirectord misreads: the same one as ldirectord,
// because that has the clients now.
func (p *parsed) asLdirectord(line int, strict, meant server) server {
	if strict.request == "" && strings.HasPrefix(meant.request, "/") {
		p.remark(line, "ldirectord ignores a request that begins with / and the rest of the line, and so does ipvsd; leave out the /")
		return strict
	}
	if !same(strict, meant) {
		p.remark(line, "ldirectord reads %s, and so does ipvsd; did you mean %s?", strict, meant)
	}
	return strict
}

// resolvable says why ldirectord stops at a line with valid syntax, or returns
// "".
func (p *parsed) resolvable(s server, v *virtual) string {
	from, err := p.resolve(s.from, v.v6)
	if err != nil {
		return err.Error()
	}
	if _, ok := p.servicePort(s.port, ""); !ok && s.port != "" {
		return s.port + " is not a port"
	}
	if s.to == "" {
		return ""
	}
	to, err := p.resolve(s.to, v.v6)
	switch {
	case err != nil:
		return err.Error()
	case v.v6:
		return "ranges of IPv6 addresses are not supported"
	case to.IsValid() && to.Less(from.Addr):
		return fmt.Sprintf("the range from %s to %s is reversed", s.from, s.to)
	}
	return ""
}

// same reports whether two interpretations of a line are equivalent.
func same(a, b server) bool {
	for _, s := range []*server{&a, &b} {
		s.request, s.weight = strings.TrimPrefix(s.request, "/"), weightOf(*s)
		if s.port == "0" {
			s.port = ""
		}
	}
	return a == b
}

func weightOf(s server) string {
	if n, err := strconv.ParseUint(s.weight, 10, 64); err == nil {
		return strconv.FormatUint(n, 10)
	}
	return "1"
}

// String returns the content of a real line as a file should have it.
func (s server) String() string {
	text := s.from
	for _, part := range []struct{ format, value string }{
		{"->%s", s.to},
		{":%s", s.port},
		{" %s", s.forward + " " + weightOf(s)},
		{" %q", s.request},
		{",%q", s.receive},
		{" l:%s", s.lower},
		{" u:%s", s.upper},
	} {
		if part.value != "" {
			text += fmt.Sprintf(part.format, part.value)
		}
	}
	return text
}
