package checker

import (
	"regexp"
	"unicode/utf8"
)

// matches reports whether a pattern matches an answer. For RE2, all bytes that are not UTF-8 are the same character,
// so such an answer is also read as Latin-1. There each byte is a character, which lets a pattern match any encoding.
func matches(pattern *regexp.Regexp, answer []byte) bool {
	if pattern.Match(answer) {
		return true
	}
	if utf8.Valid(answer) {
		return false
	}
	var text []byte
	for _, c := range answer {
		text = utf8.AppendRune(text, rune(c))
	}
	return pattern.Match(text)
}
