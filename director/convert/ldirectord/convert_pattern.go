package ldirectord

import (
	"cmp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/ipvsd/ipvsd/director/convert"
)

var (
	// parts matches $ and {,N}, and escapes and classes, in which they have another meaning.
	parts     = convert.Pattern(`(?s)\\.|\[\^?\]?(?:\\.|[^\]\\])*\]|\$|\{,\d+\}`)
	multiline = convert.Pattern(`\(\?[a-z]*m`)
)

// perlEscape matches what begins with a backslash; its group has the digits of a byte that isn't ASCII.
var perlEscape = convert.Pattern(`(?s)\\(?:x([89a-fA-F][0-9a-fA-F])|.)`)

// asUTF8 converts a pattern of bytes, which ldirectord compares, to one of characters. Bytes that are no UTF-8
// count as Latin-1, as they do for the checker in an answer.
func asUTF8(bytes string) string {
	bytes = perlEscape().ReplaceAllStringFunc(bytes, func(part string) string {
		if n, err := strconv.ParseUint(perlEscape().FindStringSubmatch(part)[1], 16, 8); err == nil {
			return string([]byte{byte(n)})
		}
		return part
	})
	if utf8.ValidString(bytes) {
		return bytes
	}
	return fromLatin1(bytes)
}

func fromLatin1(bytes string) string {
	runes := make([]rune, len(bytes))
	for i := range len(bytes) {
		runes[i] = rune(bytes[i])
	}
	return string(runes)
}

// perlEscapes are those that RE2 lacks, or for which it has another meaning.
var perlEscapes = map[string]string{
	`\v`: `[\n-\r]`, `\V`: `[^\n-\r]`, `\h`: `[ \t]`, `\H`: `[^ \t]`, `\R`: `(?:\r\n|[\n-\r])`, `\N`: `[^\n]`, `\e`: `\x1b`,
}

// pattern converts a Perl regular expression to RE2. text says that the answer
// consists of lines, where Perl and RE2 treat the end differently. problem says
// why a pattern can't be converted, or is "".
func pattern(perl string, text bool) (re2, problem string) {
	multi := !text || multiline().MatchString(perl)
	re2 = parts().ReplaceAllStringFunc(perl, func(part string) string {
		if part == "$" && !multi || part == `\Z` {
			return `\n?\z` // Perl also matches before a final newline
		}
		if most, ok := strings.CutPrefix(part, "{,"); ok {
			return "{0," + most
		}
		return cmp.Or(perlEscapes[part], part)
	})
	return re2, convert.PatternProblem(re2)
}
