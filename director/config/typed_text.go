package config

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"
)

// plainText returns the TOML that a person meant with these bytes, line for line, or false if the file
// must be saved again. before is the number of the line before the file.
func (r *diagnostics) plainText(data []byte, before int) (string, bool) {
	if bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff")) {
		r.errorf(before+1, "the file is in UTF-16; save it in UTF-8")
		return "", false
	}
	text := withoutInvisibles(string(data))
	problems, n := 0, 0
	for line := range strings.Lines(text) {
		n++
		problem := ""
		switch {
		case strings.Contains(line, "\x00"):
			problem = "there is a NUL character in this line; the file must be text in UTF-8, not UTF-16"
		case !utf8.ValidString(line):
			problem = "this line isn't UTF-8; save the file in that encoding"
		case strings.Contains(strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r"), "\r"):
			problem = "there is a carriage return without a line feed; save the file with Unix line ends"
		default:
			continue
		}
		r.errorf(before+n, "%s", problem)
		if problems++; problems == maxRepairs {
			break
		}
	}
	return text, problems == 0
}

// withoutInvisibles removes what TOML forbids although nobody sees it, or although it has no meaning. Outside of quotes,
// all kinds of spaces become plain ones, and byte order marks and other characters without a width go. Comments are
// emptied, so they can be in any encoding. Each line keeps its number.
func withoutInvisibles(text string) string {
	var b strings.Builder
	b.Grow(len(text))
	for text != "" {
		c, size := utf8.DecodeRuneInString(text)
		switch {
		case c == '#':
			if size = strings.IndexAny(text, "\r\n\x00"); size < 0 {
				size = len(text)
			}
			b.WriteByte('#')
		case c == '"' || c == '\'':
			size = quotedLength(text)
			b.WriteString(text[:size])
		case c >= utf8.RuneSelf && unicode.Is(unicode.Zs, c):
			b.WriteByte(' ')
		case !hasNoWidth(c) && text != "\x1a": // DOS ends a file with that
			b.WriteString(text[:size])
		}
		text = text[size:]
	}
	return b.String()
}

// quotedLength returns the length of the TOML string with which text begins. One that isn't closed ends with its line.
func quotedLength(text string) int {
	quote := text[:1]
	if triple := strings.Repeat(quote, 3); strings.HasPrefix(text, triple) {
		quote = triple
	}
	for i := len(quote); i < len(text); i++ {
		switch {
		case text[i] == '\\' && quote[0] == '"':
			i++
		case text[i] == '\n' && len(quote) == 1:
			return i
		case len(quote) == 3 && strings.HasPrefix(text[i:], quote+quote[:1]): // the first of these belongs to the string
		case strings.HasPrefix(text[i:], quote):
			return i + len(quote)
		}
	}
	return len(text)
}

// hasNoWidth reports whether a character is one of those that come along unseen with text from a web page or an editor.
func hasNoWidth(c rune) bool { return c >= utf8.RuneSelf && unicode.Is(unicode.Cf, c) }

// IsUnprintable reports whether a name can't have a character, because nobody would see it. Persian, Indic scripts and
// emoji need the joiners.
func IsUnprintable(c rune) bool { return !unicode.In(c, unicode.Join_Control) && !unicode.IsGraphic(c) }

// trim removes all that can't be seen around a word, a number or an address.
func trim(text string) string {
	return strings.TrimFunc(text, func(c rune) bool { return unicode.IsSpace(c) || hasNoWidth(c) })
}

// typographicQuotes are what word processors and blogs make of " and '.
const typographicQuotes = "“”„‟‘’‚‛«»″＂＇"

// straightQuotes replaces typographic quotes by those of TOML, apart from apostrophes within a word.
func straightQuotes(line string) string {
	runes := []rune(line)
	for i, c := range runes {
		apostrophe := c == '’' && i > 0 && i+1 < len(runes) && unicode.IsLetter(runes[i-1]) && unicode.IsLetter(runes[i+1])
		if strings.ContainsRune(typographicQuotes, c) && !apostrophe {
			runes[i] = '"'
		}
	}
	return string(runes)
}
