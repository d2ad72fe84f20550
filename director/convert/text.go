package convert

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// Text returns the contents as UTF-8 with Unix line ends, and with spaces for control characters.
func (f File) Text() string {
	data, err := escape.Text(f.Data)
	if err != nil { // the reader of the file reports it
		data = f.Data
	}
	return PlainSpaces(strings.Map(func(r rune) rune {
		if r != '\n' && escape.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(string(data), "\uFFFD")))
}

// PlainSpaces replaces the no-break spaces and their like that text from a web page has. They stay in quotes, and
// within the words of other alphabets.
func PlainSpaces(text string) string {
	quoted, before := false, '\n'
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n':
			quoted = false
		case strings.ContainsRune(`"“”„`, r):
			quoted = !quoted
		case r < utf8.RuneSelf || quoted || unicode.IsLetter(before) && before >= utf8.RuneSelf:
		case unicode.Is(unicode.Zs, r):
			r = ' '
		case r == '\u200b' || r == '\ufeff': // without width
			return -1
		}
		before = r
		return r
	}, text)
}
