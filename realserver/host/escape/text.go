// Package escape keeps users' text harmless in messages and in shell commands, and decodes their files.
package escape

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	encoding "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Text returns a file that a person saved as if an editor on Linux had saved it. It drops byte order marks,
// decodes UTF-16 that has one, and turns CRLF and CR into LF. All other bytes stay, even if they are not UTF-8.
func Text(data []byte) ([]byte, error) {
	const mark, invalid = "\ufeff", "\ufffd"
	text, err := data, error(nil)
	if !utf8.Valid(data) { // a large file is not copied without need
		text, _, err = transform.Bytes(encoding.BOMOverride(transform.Nop), data)
	}
	if bytes.Contains(text[:min(len(text), 2)], []byte{0}) {
		return nil, errors.New("the file begins with NUL, like UTF-32 or UTF-16 without a byte order mark; save it in UTF-8")
	}
	if err != nil || bytes.HasSuffix(text, []byte(invalid)) && !bytes.HasSuffix(data, []byte(invalid)) {
		return nil, errors.New("the file begins as UTF-16, but its end is not valid UTF-16; save it in UTF-8")
	}
	// Two CRs come from converting twice, and further marks from joining files.
	for _, end := range []string{"\r\r\n", "\r\n", "\r", "\n" + mark} {
		if bytes.Contains(text, []byte(end)) {
			text = bytes.ReplaceAll(text, []byte(end), []byte("\n"))
		}
	}
	return bytes.TrimLeft(text, mark), nil
}

// Excerpt returns a user's text, or an error that quotes it, for a message. It escapes what is not UTF-8 and what
// [IsControl] finds, and cuts the middle out of a long text: its start names the subject, and its end often has the cure.
func Excerpt(text string) string { return escaped(text, 350) }

// Message is like Excerpt for a whole message about a file, which may be longer.
func Message(text string) string { return escaped(text, 2000) }

func escaped(text string, most int) string {
	var b strings.Builder
	for text != "" {
		c, size := utf8.DecodeRuneInString(text)
		if IsControl(c) || c == utf8.RuneError && size == 1 {
			b.WriteString(strings.Trim(strconv.QuoteToASCII(text[:size]), `"`))
		} else {
			b.WriteRune(c)
		}
		text = text[size:]
	}
	if text = b.String(); len(text) <= most {
		return text
	}
	part := most/2 - len(" … ")
	return strings.ToValidUTF8(text[:part]+" … "+text[len(text)-part:], "")
}

// Printable returns a text as one line of the same width. Tabs and line ends become spaces, and other control characters mark.
func Printable(text string, mark rune) string {
	return strings.Map(func(c rune) rune {
		switch {
		case !IsControl(c):
			return c
		case unicode.IsSpace(c):
			return ' '
		}
		return mark
	}, text)
}

// IsControl reports whether a character controls a terminal, ends a line or overrides the direction of writing.
// The spaces, joiners and direction marks that languages and emoji need do not.
func IsControl(c rune) bool {
	return unicode.In(c, unicode.Cc, unicode.Zl, unicode.Zp) || c >= '\u202a' && c <= '\u202e' || c >= '\u2066' && c <= '\u2069'
}
