package host

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Text returns a file that a person saved as if an editor on Linux had saved it. It drops byte order
// marks, decodes UTF-16, and turns CRLF and CR into LF. All other bytes stay, even if they are not UTF-8.
func Text(data []byte) ([]byte, error) {
	if bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(data, []byte("\x00\x00\xfe\xff")) {
		return nil, errors.New("the file is in UTF-32; save it in UTF-8")
	}
	if order := utf16Order(data); order != nil {
		if len(data)%2 != 0 {
			return nil, errors.New("the file begins in UTF-16, but its end doesn't fit that; save it in UTF-8")
		}
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		data = []byte(string(utf16.Decode(units)))
	}
	const mark = "\ufeff"
	for bytes.HasPrefix(data, []byte(mark)) {
		data = data[len(mark):]
	}
	// Two CRs come from converting twice, and a mark at the start of a line from joining files.
	for _, end := range []string{"\r\r\n", "\r\n", "\r", "\n" + mark} {
		if bytes.Contains(data, []byte(end)) {
			data = bytes.ReplaceAll(data, []byte(end), []byte("\n"))
		}
	}
	return data, nil
}

// utf16Order recognizes UTF-16 by its byte order mark, or by two ASCII characters at the start.
func utf16Order(data []byte) binary.ByteOrder {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		ascii := func(at int) bool { c := order.Uint16(data[at:]); return c >= '\t' && c < utf8.RuneSelf }
		if len(data) >= 2 && order.Uint16(data) == 0xfeff || len(data) >= 4 && ascii(0) && ascii(2) {
			return order
		}
	}
	return nil
}

// maxExcerpt is the number of characters after which Excerpt cuts a text.
const maxExcerpt = 200

// Excerpt returns a user's text for a message. It cuts a long text, and escapes what is not UTF-8 and
// what would control a terminal or change the direction of writing.
func Excerpt(text string) string {
	var b strings.Builder
	for n := 0; text != ""; n++ {
		if n == maxExcerpt {
			return b.String() + "…"
		}
		c, size := utf8.DecodeRuneInString(text)
		switch {
		case c == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, text[0])
		case IsControl(c):
			b.WriteString(strings.Trim(fmt.Sprintf("%+q", c), "'"))
		default:
			b.WriteRune(c)
		}
		text = text[size:]
	}
	return b.String()
}

// WithoutMiddle returns a message of more than most bytes with only its first head and its last tail bytes. Its
// start names the subject, and its end often has the cure.
func WithoutMiddle(text string, most, head, tail int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:head], "") + " … " + strings.ToValidUTF8(text[len(text)-tail:], "")
}

// IsControl reports whether a character controls a terminal, ends a line or overrides the direction of writing.
// The spaces, joiners and direction marks that languages and emoji need do not.
func IsControl(c rune) bool {
	return unicode.In(c, unicode.Cc, unicode.Zl, unicode.Zp) || c >= '\u202a' && c <= '\u202e' || c >= '\u2066' && c <= '\u2069'
}
