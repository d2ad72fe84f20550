package explain

import (
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/render"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
)

// sentence contains a time and ends with a period. Lines are quoted details: kernel changes,
// errors, configuration changes.
type sentence struct {
	Text  string   `json:"text"`
	Lines []string `json:"lines,omitempty"`
}

func (s *explainer) say(format string, args ...any) { s.quote(nil, format, args...) }

// quote adds a sentence with lines. It removes control characters, because the journal
// contains text from outside, such as responses of real servers.
func (s *explainer) quote(lines []string, format string, args ...any) {
	one := sentence{Text: terminal.Clean(fmt.Sprintf(format, args...))}
	for _, line := range lines {
		one.Lines = append(one.Lines, terminal.Clean(line))
	}
	s.out = append(s.out, one)
}

// WriteText prints the sentences.
func (a Answer) WriteText(w io.Writer) error {
	var text strings.Builder
	for _, one := range a.Sentences {
		text.WriteString(one.Text + "\n")
		for _, line := range one.Lines {
			text.WriteString("    " + line + "\n")
		}
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// clock formats a time of day, with the date if it is not today.
func (s *explainer) clock(t time.Time) string {
	t = t.In(s.now.Location())
	if t.Format(time.DateOnly) != s.now.Format(time.DateOnly) {
		return t.Format(time.DateTime)
	}
	return t.Format(time.TimeOnly)
}

// exact formats a time like clock, with milliseconds.
func (s *explainer) exact(t time.Time) string {
	return s.clock(t) + t.Format(".000")
}

// when formats a time like clock and adds how far it is from now.
func (s *explainer) when(t time.Time) string {
	return fmt.Sprintf("%s (%s)", s.clock(t), s.relative(t))
}

// relative formats how far a time is from now.
func (s *explainer) relative(t time.Time) string {
	switch d := s.now.Sub(t); {
	case d <= -time.Second:
		return "in " + render.Span(-d)
	case d < time.Second:
		return "just now"
	default:
		return render.Span(d) + " ago"
	}
}

// open removes the final period of a text that becomes part of a sentence.
func open(text string) string {
	return strings.TrimRightFunc(text, func(r rune) bool { return r == '.' || unicode.IsSpace(r) })
}
