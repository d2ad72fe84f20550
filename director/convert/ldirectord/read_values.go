package ldirectord

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
)

// Sets of characters. ldirectord searches for the first run of characters from
// a set.
const (
	digits    = "0123456789"
	small     = "abcdefghijklmnopqrstuvwxyz"
	wordChars = digits + small + "ABCDEFGHIJKLMNOPQRSTUVWXYZ_"
)

// run returns the first run of the given characters.
func run(s, chars string) string {
	i := strings.IndexAny(s, chars)
	if i < 0 {
		return ""
	}
	s = s[i:]
	return s[:len(s)-len(strings.TrimLeft(s, chars))]
}

// inAnyQuotes matches a value in quotes, which may be those of a word processor.
var inAnyQuotes = convert.Pattern(`^(?:["“”„]([^"“”]*)["“”]|['‘]([^'’]*)['’][\s\v]*(?:#|$))`)

// unquote removes what is certainly not part of a value: a comment after it,
// white space, a carriage return, and quotes of any kind.
func unquote(s string) string {
	s = strings.Trim(s, blanks)
	if m := inAnyQuotes().FindStringSubmatch(s); m != nil {
		return m[1] + m[2]
	}
	s, _ = splitComment(s)
	return strings.Trim(s, blanks)
}

// splitComment splits a value at the comment after it.
func splitComment(s string) (value, comment string) {
	quoted := false
	for i := range len(s) {
		switch {
		case s[i] == '"':
			quoted = !quoted
		case s[i] == '#' && !quoted && (i == 0 || strings.IndexByte(blanks+`"`, s[i-1]) >= 0):
			return s[:i], strings.Trim(s[i+1:], blanks)
		}
	}
	return s, ""
}

var yesNoWords = map[string]string{
	"yes": "yes", "y": "yes", "true": "yes", "on": "yes", "1": "yes",
	"no": "no", "n": "no", "false": "no", "off": "no", "0": "no",
}

// yesNo parses yes or no. ldirectord compares the whole rest of the line.
func yesNo(value, _ string, _ where) reading {
	text := yesNoWords[strings.ToLower(unquote(value))]
	return reading{text: text, bad: text == "", refused: value != "yes" && value != "no"}
}

// seconds matches a number with an optional unit of seconds, which does not
// change its meaning.
var seconds = convert.Pattern(`^\d+ ?(s|sec|secs|second|seconds)?$`)

// number parses the first run of digits, wherever it is.
func number(least int64) func(value, full string, in where) reading {
	return func(value, _ string, _ where) reading {
		text, plain := run(value, digits), unquote(value)
		n, _ := strconv.ParseInt(text, 10, 64) // the largest number if it is out of range
		r := reading{text: strconv.FormatInt(n, 10), num: n, bad: text == "" || n < least}
		r.refused = r.bad && (text == "" || text == "0") // ldirectord accepts "00"
		if !seconds().MatchString(plain) {
			r.misread, r.instead = fmt.Sprintf("ldirectord reads %q as %d, its first digits", shorten(plain), n), "; so does the output"
		}
		return r
	}
}

// timeout parses a time limit. Global limits are validated more strictly.
func timeout(value, full string, in where) reading {
	r := number(1)(value, full, in)
	r.refused = r.refused || r.bad && in == global
	return r
}

// leadingNumber parses the digits at the start of a value.
func leadingNumber(value, full string, in where) reading {
	r := number(0)(value, full, in)
	r.refused = r.refused || !strings.Contains(digits, value[:1])
	return r
}

// portNumber parses a numeric port.
func portNumber(value, full string, in where) reading {
	r := number(1)(value, full, in)
	r.bad = r.bad || r.num > 65535
	r.refused = r.bad
	return r
}

var inQuotes = convert.Pattern(`^"(.*)"`)

// rejected is the result for a value without a meaning.
var rejected = reading{bad: true, refused: true}

// cutAtHash is the result for a value with a #.
func cutAtHash(meant, theirs string) reading {
	return reading{
		text: meant, theirs: theirs, misread: "ldirectord cuts the line at the #, also in quotes", instead: "; the output has all of it",
	}
}

// quoted parses the text between the first and the last quote of the line.
func quoted(empty bool) func(value, full string, in where) reading {
	return func(value, full string, in where) reading {
		m, meant := inQuotes().FindStringSubmatch(value), unquote(full)
		switch {
		case m != nil && m[1] != meant && in == section && strings.Contains(meant, "#") && strings.HasPrefix(full, `"`):
			return cutAtHash(meant, m[1])
		case m != nil && (m[1] != "" || empty):
			return reading{text: m[1]}
		case m != nil || meant == "":
			return rejected
		}
		return reading{text: meant, refused: true}
	}
}

// command parses a command with or without quotes.
func command(value, full string, in where) reading {
	text, meant := value, unquote(full)
	if m := inQuotes().FindStringSubmatch(value); m != nil && in == section {
		text = m[1]
	}
	switch {
	case strings.TrimSpace(text+meant) == "":
		return reading{bad: true, refused: text == ""}
	case text == "":
		return rejected
	case in == section && strings.Contains(meant, "#") && meant != text:
		return cutAtHash(meant, text)
	}
	return reading{text: cmp.Or(meant, text)}
}

// load parses the obsolete directive load, which ldirectord no longer uses.
func load(value, full string, in where) reading {
	if m := inQuotes().FindStringSubmatch(value); m != nil && run(m[1], wordChars) == "" {
		return rejected
	}
	return quoted(false)(value, full, in)
}

// rest returns the rest of the line unchanged.
func rest(value, _ string, _ where) reading { return reading{text: value} }

func notEmpty(value, _ string, _ where) reading {
	return reading{text: unquote(value), bad: value == "", refused: value == ""}
}

func firstWord(value, _ string, _ where) reading {
	word, _, _ := strings.Cut(strings.TrimLeft(value, blanks), " ")
	return reading{text: strings.Trim(word, `"'`), bad: word == "", refused: word == ""}
}

// letters parses a scheduler: the first run of lowercase letters.
func letters(value, _ string, _ where) reading {
	text, meant := run(value, small), unquote(value)
	lower := strings.ToLower(meant)
	word := lower != "" && run(lower, small) == lower
	switch {
	case text == "":
		return reading{text: lower, bad: !word, refused: true}
	case text == meant:
		return reading{text: text}
	case strings.HasSuffix(meant, "-port") || strings.HasSuffix(meant, "-fallback"):
		return reading{
			text: text, misread: fmt.Sprintf("ldirectord reads %q as %q, its first letters", meant, text),
			instead: fmt.Sprintf("; so does the output. For the flag write scheduler_flags = [%q]", meant),
		}
	case !word:
		lower = text
	}
	return reading{
		text: lower, theirs: text, misread: fmt.Sprintf("ldirectord reads %q as %q, the first letters in lower case", shorten(meant), text),
		instead: fmt.Sprintf("; the output has %q", lower),
	}
}

func method(value, _ string, _ where) reading {
	return oneOf(strings.ToUpper(value), []string{"GET", "HEAD"}, wordChars)
}

// virtualHost parses a host name with or without quotes.
func virtualHost(value, _ string, _ where) reading {
	text, _, _ := strings.Cut(strings.TrimPrefix(value, `"`), `"`)
	r := reading{text: strings.Trim(text, blanks)}
	if r.text != text {
		r.misread, r.instead = "ldirectord also sends the spaces around it", "; the output has none"
	}
	return r
}

// checkType parses a check type, or a number. Any digit in the value makes it a
// number.
func checkType(value, full string, in where) reading {
	if n := run(value, digits); n != "" {
		r := number(0)(n, n, in)
		if plain := unquote(value); plain != n {
			r.misread = fmt.Sprintf("ldirectord reads %q as the number %s because of the digit: "+
				"it runs one negotiate check after that many connect checks", shorten(plain), r.text)
			r.instead = ". So does the output"
		}
		return r
	}
	return oneOf(value, []string{"connect", "negotiate", "ping", "off", "on", "external", "external-perl"}, wordChars+"-")
}

// word parses the first word of a value, which must be in the list. ldirectord
// ignores the rest of the value.
func word(list ...string) func(value, full string, in where) reading {
	return func(value, _ string, _ where) reading { return oneOf(value, list, wordChars) }
}

func oneOf(value string, list []string, chars string) reading {
	got, meant := run(value, chars), strings.ToLower(unquote(value))
	accepted := slices.Contains(list, got)
	switch {
	case !slices.Contains(list, meant):
		return reading{text: got, bad: !accepted, refused: !accepted}
	case accepted && meant != got:
		return reading{
			text: meant, theirs: got, misread: fmt.Sprintf("ldirectord reads the first word of %q, which is %q", value, got),
			instead: fmt.Sprintf("; %q is in the output", meant),
		}
	}
	return reading{text: meant, refused: !accepted}
}

// unknownService replaces the name of a service that ldirectord does not know.
const unknownService = "connect"

// service parses the service of a negotiate check.
func service(value, full string, in where) reading {
	r := word(services...)(value, full, in)
	if r.bad && unquote(value) != "" {
		return reading{text: unknownService, refused: true}
	}
	return r
}

var (
	dottedQuad   = convert.Pattern(`^\d+\.\d+\.\d+\.\d+$`)
	prefixLength = convert.Pattern(`^0*(?:[1-9]\d?|1[01]\d|12[0-8])$`)
)

// netmask parses the netmask for persistence: four numbers, or a prefix length
// for IPv6.
func netmask(value string, v6 bool) reading {
	text, form := unquote(value), dottedQuad
	if v6 {
		form = prefixLength
	}
	return reading{text: text, bad: !form().MatchString(text), refused: !form().MatchString(value)}
}

// mail parses mail addresses with or without quotes.
func mail(value, _ string, _ where) reading {
	empty := value == "" || value == `""`
	return reading{text: unquote(value), bad: empty, refused: empty}
}

var mailStateNames = []string{"all", "none", "starting", "running", "stopping", "reloading"}

// mailStates parses a list of states. none and another state exclude each other.
func mailStates(value, _ string, _ where) reading {
	list := splitStates(value)
	bad := slices.ContainsFunc(list, func(s string) bool {
		return !slices.Contains(mailStateNames, s) || s != "none" && slices.Contains(list, "none")
	})
	return reading{text: unquote(value), bad: bad, refused: bad}
}

var stateComma = convert.Pattern(`[\s\v]*,[\s\v]*`)

// splitStates splits a list in the same way as Perl, which drops empty elements
// at the end.
func splitStates(value string) []string {
	list := stateComma().Split(value, -1)
	for len(list) > 0 && list[len(list)-1] == "" {
		list = list[:len(list)-1]
	}
	return list
}

var hostStart = convert.Pattern(`^[0-9A-Za-z._+-]+`)

func mailServer(value, _ string, _ where) reading {
	text, meant := hostStart().FindString(value), unquote(value)
	if text == "" {
		return reading{text: meant, bad: !hostStart().MatchString(meant), refused: true}
	}
	r := reading{text: text}
	if text != meant {
		r.misread = fmt.Sprintf("ldirectord reads %q as %q", shorten(meant), text)
	}
	return r
}
