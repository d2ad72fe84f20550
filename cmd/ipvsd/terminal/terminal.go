// Package terminal formats text for terminals: styles, line breaks, and no control characters from other programs.
package terminal

import (
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// Style is the parameter of an ANSI escape sequence (ECMA-48 SGR).
type Style string

const (
	Plain  Style = ""
	Bold   Style = "1"
	Dim    Style = "2"
	Red    Style = "31"
	Green  Style = "32"
	Yellow Style = "33"
)

// Apply returns the text with the escape sequences for the style.
func (s Style) Apply(text string) string {
	if s == Plain || text == "" {
		return text
	}
	return fmt.Sprintf("\x1b[%sm%s\x1b[0m", string(s), text)
}

// EraseLine is the escape sequence that erases the rest of the line.
const EraseLine = "\x1b[K"

// File returns w as a file if it is a terminal.
func File(w any) (*os.File, bool) {
	if f, ok := w.(*folder); ok {
		w = f.to
	}
	f, ok := w.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd()))
}

// Size returns the size of the terminal, or 80 × 24 if it is unknown.
func Size(f *os.File) (width, height int) {
	width, height, err := term.GetSize(int(f.Fd()))
	if err != nil || width <= 0 || height <= 0 {
		return 80, 24
	}
	return width, height
}

// Clean removes control characters that a terminal would interpret. Reasons can quote responses
// of real servers.
func Clean(text string) string { return strings.TrimSpace(escape.Printable(text, '?')) }

// Cut shortens text to width columns, but not below 12. A negative width means no limit.
func Cut(text string, width int) string {
	if width < 0 {
		return text
	}
	width = max(width, 12)
	if utf8.RuneCountInString(text) <= width {
		return text
	}
	return string([]rune(text)[:width-1]) + "…"
}
