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
	return pattern.Match(fromLatin1(answer))
}

// matches is like the function matches. ldirectord compares bytes, so for it a dot is a part of a character.
func (s *Spec) matches(pattern *regexp.Regexp, answer []byte) bool {
	ascii := utf8.RuneCountInString(pattern.String()) == len(pattern.String())
	if s.Quirks.MatchBytes && ascii {
		return pattern.Match(fromLatin1(answer))
	}
	return matches(pattern, answer)
}

func fromLatin1(answer []byte) []byte {
	text := make([]byte, 0, len(answer))
	for _, c := range answer {
		text = utf8.AppendRune(text, rune(c))
	}
	return text
}
