package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"
)

// maxRepairs limits the number of syntax errors that are reported at once.
const maxRepairs = 50

// parse reads TOML. The TOML parser stops at the first error. If that is a
// string without quotes or a duplicate key, parse corrects it in its own copy
// and continues, to find later errors as well. read is the text after these
// corrections. table is nil if parse had to give up.
func parse(text string) (table map[string]any, read string, problems []Problem) {
	last := 0
	for {
		table = nil
		_, err := toml.Decode(text, &table)
		if err == nil {
			return table, text, problems
		}
		var pe toml.ParseError
		if !errors.As(err, &pe) {
			return nil, text, append(problems, Problem{Line: 1, Text: err.Error()})
		}
		// The parser's line counts the newline at which it fails; its offset does not.
		line := 1 + strings.Count(text[:min(max(pe.Position.Start, 0), len(text))], "\n")
		lines := strings.Split(text, "\n")
		line = min(line, len(lines))
		problem, cured := diagnose(text, lines, line, pe)
		if line <= last { // the previous correction did not help
			return nil, text, problems
		}
		last = line
		problems = append(problems, Problem{Line: line, Text: problem})
		if cured == nil || len(problems) == maxRepairs {
			return nil, text, problems
		}
		lines[line-1] = *cured
		text = strings.Join(lines, "\n")
	}
}

// Regular expressions. They are compiled when a file has an error, not at each start.
const (
	keyValue   = `^\s*([A-Za-z0-9_-]+)\s*=\s*(.*?)\s*$`
	keyNoEqual = `^\s*([A-Za-z][A-Za-z0-9_-]*)(?:\s*:\s*|\s+)([^=\s].*?)\s*$`
	defined    = `^Key '(.*)' (?:has already been defined|was already created)`

	otherComment = `^\s*(//|;|!)`
	// otherSyntax has a key and its value, without what other languages write around them.
	otherSyntax = `^\s*([A-Za-z0-9_-]+)\s*(?:==|=>|:=|＝|=)\s*(".*"|'.*'|` + "`.*`" + `|\[.*\]|\d+|true|false)\s*[;,]?\s*(?:(?://|#).*)?$`
)

func submatches(re, text string) []string { return regexp.MustCompile(re).FindStringSubmatch(text) }

// diagnose describes what is wrong with a line. cured is the line as it was
// probably meant, or nil if the rest of the file would depend on a guess.
func diagnose(text string, lines []string, line int, pe toml.ParseError) (problem string, cured *string) {
	bad := strings.TrimSuffix(lines[line-1], "\r")
	pe.Message = strings.NewReplacer("\n", `\n`, "\r", `\r`).Replace(pe.Message)
	if m := submatches(defined, pe.Message); m != nil {
		return duplicateKey(text, lines, line, m[1])
	}
	if c := strings.TrimSpace(straightQuotes(bad)); strings.ContainsAny(bad, typographicQuotes) && !valid(bad) {
		if m := submatches(keyValue, c); m != nil && valid(c) {
			return fmt.Sprintf("%s: these are typographic quotes; write %s", m[1], example(m[1], strings.TrimRight(c, "# \t"))), &c
		}
		if !strings.Contains(bad, `"`) || valid(c) {
			return `there are typographic quotes in this line; write " instead`, nil
		}
	}
	if strings.Contains(pe.Message, "control characters") {
		return "there is a control character in this line; remove it", nil
	}
	if strings.HasPrefix(pe.Message, "invalid escape") {
		if m := submatches(keyValue, bad); m != nil {
			pe.Message = m[1] + ": " + pe.Message
		}
		return fmt.Sprintf(`%s; in double quotes write every \ twice, or put the text in single quotes`, pe.Message), requote(bad)
	}
	if m := submatches(otherComment, bad); m != nil && valid(strings.Join(lines[:line-1], "\n")) {
		return fmt.Sprintf("a comment begins with #, not with %s", m[1]), new(string)
	}
	if strings.HasPrefix(strings.TrimSpace(bad), "```") {
		return "this line is from a Markdown page; remove it", new(string)
	}
	if m := submatches(otherSyntax, bad); m != nil && !valid(bad) && valid(strings.Join(lines[:line-1], "\n")) {
		if c := m[1] + " = " + tomlOf(m[1], m[2]); valid(c) {
			return fmt.Sprintf("%s: this is the syntax of another language; write %s", m[1], example(m[1], c)), &c
		}
	}
	if m := submatches(keyValue, bad); m != nil && !valid(bad) {
		key, rest := m[1], uncomment(m[2])
		if c := fmt.Sprintf("%s = %s", key, literal(key, rest)); rest != "" && !strings.ContainsAny(rest, "\"'[]{}") && valid(c) {
			return fmt.Sprintf("%s: %s", key, unquoted(key, rest, c)), &c
		}
		if c := key + ` = ""`; rest == "" {
			return fmt.Sprintf("%s: the value is missing after the =", key), &c
		}
		if strings.Contains(pe.Message, "strings cannot contain newlines") {
			return fmt.Sprintf("%s: the closing quote is missing", key), requote(bad)
		}
	}
	if m := submatches(keyNoEqual, bad); m != nil && strings.Contains(pe.Message, "expected '.' or '='") {
		c := fmt.Sprintf("%s = %s", m[1], literal(m[1], strings.Trim(uncomment(m[2]), `"'`)))
		if valid(c) {
			return fmt.Sprintf("there is no = between a key and its value here; write %s", example(m[1], c)), &c
		}
	}
	if strings.HasPrefix(pe.Message, "expected '.' or ']'") || strings.HasPrefix(pe.Message, "expected end of table array name") {
		return "the header isn't closed; write it like [check] or [[virtual]]", nil
	}
	if pe.LastKey != "" {
		return fmt.Sprintf("this isn't TOML: %s, in the value of %s", pe.Message, pe.LastKey), nil
	}
	return "this isn't TOML: " + pe.Message, nil
}

// tomlOf adds the quotes that a text in backticks or the elements of a list lack.
func tomlOf(key, value string) string {
	inner := value[min(1, len(value)-1) : len(value)-1]
	switch {
	case value[0] == '`':
		return strconv.Quote(inner)
	case value[0] == '[' && strings.HasPrefix(typeOf(key), "list") && !strings.ContainsAny(inner, `"'[{`):
		return `["` + strings.Join(strings.Fields(strings.ReplaceAll(inner, ",", " ")), `", "`) + `"]`
	}
	return value
}

// unquoted says how a value without quotes must be written.
func unquoted(key, rest, cured string) string {
	switch typeOf(key) {
	case "boolean":
		return fmt.Sprintf("%s is neither true nor false; write %s", rest, cured)
	case "number":
		if n, err := strconv.ParseInt(rest, 10, 64); err == nil {
			return fmt.Sprintf("%s is not how TOML writes a number; write %s = %d", rest, key, n)
		}
		if key != "weight" || !strings.HasSuffix(rest, "%") {
			return fmt.Sprintf("%s is not a whole number; write one with digits only", rest)
		}
	}
	return "text must be in quotes; write " + example(key, cured)
}

// example returns a corrected line for a message. It omits values that may be
// secrets: those of unknown keys, such as password, the arguments of programs,
// what a check sends, and URLs. Errors of a reload are written to the log.
func example(key, cured string) string {
	if slices.Contains([]string{"", "program"}, typeOf(key)) || slices.Contains([]string{"request", "send", "http", "url"}, key) {
		return key + ` = "…"`
	}
	return cured
}

// literal converts a value without quotes into the TOML that was probably
// meant.
func literal(key, rest string) string {
	if b, ok := boolWord(rest); ok && typeOf(key) == "boolean" {
		return fmt.Sprint(b)
	}
	if _, err := strconv.ParseInt(rest, 10, 64); err == nil && rest[0] != '0' {
		return rest
	}
	if strings.Contains(rest, `\`) {
		return "'" + rest + "'"
	}
	return `"` + rest + `"`
}

// requote keeps the key of a line and replaces its invalid value by an empty
// one.
func requote(bad string) *string {
	if m := submatches(keyValue, bad); m != nil {
		c := m[1] + ` = ""`
		return &c
	}
	return nil
}

// duplicateKey says where a key or a table was first set.
func duplicateKey(text string, lines []string, line int, dotted string) (problem string, cured *string) {
	n := index(strings.Join(lines[:line-1], "\n"))
	for _, k := range strings.Split(dotted, ".") {
		if n = n.last().get(strings.Trim(k, `"`)); n == nil {
			break
		}
	}
	before := ""
	if n != nil {
		before = fmt.Sprintf(", first in line %d", n.last().line)
	}
	bad := strings.TrimSpace(lines[line-1])
	if strings.HasPrefix(bad, "[") {
		path := strings.Trim(uncomment(bad), "[] \t\r")
		if h := header(path); h != "[["+path+"]]" {
			return fmt.Sprintf("%s is defined a second time%s; merge the two", bad, before), nil
		}
		return fmt.Sprintf("[%s] is written in single and in double brackets%s; write [[%s]] each time", path, before, path), nil
	}
	key := dotted[strings.LastIndex(dotted, ".")+1:]
	if valid(bad) {
		cured = new(string)
	}
	return fmt.Sprintf("%s: set a second time%s; keep one of the two", key, before), cured
}

// valid reports whether a single line is valid TOML.
func valid(line string) bool {
	var m map[string]any
	_, err := toml.Decode(line, &m)
	return err == nil
}

// uncomment removes a comment after an unquoted value.
func uncomment(s string) string {
	if i := strings.Index(s, "#"); i >= 0 {
		s = s[:i]
	}
	return strings.TrimSpace(s)
}

// typeOf returns the type of a key's value in words, or "" for an unknown key. It
// assumes that a key has the same type in every table.
func typeOf(key string) string {
	for _, k := range fileKeys() {
		if k.Name == key && k.Type != "" {
			return k.Type
		}
	}
	return ""
}
