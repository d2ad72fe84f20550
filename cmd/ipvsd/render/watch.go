package render

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/status"
)

const watchInterval = time.Second

// answer is the status of a director, or the error from the request.
type answer struct {
	status status.Status
	err    error
	at     time.Time
}

// Watch shows the status every second until ctx ends or, on a terminal, the user quits.
// It returns an error only if the first request fails, so it continues while a director
// restarts.
func Watch(ctx context.Context, w io.Writer, ask func(context.Context) (status.Status, error), asJSON bool, arranged View) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first, err := ask(ctx)
	if err != nil {
		return err
	}
	answers := make(chan answer)
	go func() {
		defer close(answers)
		now := answer{status: first, at: time.Now()}
		for {
			select {
			case answers <- now:
			case <-ctx.Done():
				return
			}
			select {
			case <-time.After(watchInterval):
			case <-ctx.Done():
				return
			}
			st, err := ask(ctx)
			now = answer{st, err, time.Now()}
		}
	}()
	if out, ok := terminal.File(w); ok && !asJSON {
		return watchScreen(ctx, out, os.Stdin, answers, arranged)
	}
	return watchBlocks(w, answers, asJSON, arranged)
}

// watchBlocks writes one status after the other, for a file or a pipe.
func watchBlocks(w io.Writer, answers <-chan answer, asJSON bool, arranged View) error {
	for a := range answers {
		var err error
		switch {
		case asJSON && a.err == nil:
			err = json.NewEncoder(w).Encode(a.status)
		case asJSON:
			err = json.NewEncoder(w).Encode(map[string]string{"error": a.err.Error()})
		case a.err != nil:
			_, err = fmt.Fprintf(w, "%s\n%s\n\n", a.at.Format(time.DateTime), a.err)
		default:
			o := OptionsFor(w)
			o.Now, o.Arranged = a.at, arranged
			_, err = fmt.Fprintf(w, "%s\n%s\n", a.at.Format(time.DateTime), statusText(a.status, o))
		}
		if err != nil {
			return fmt.Errorf("write the status: %v", err)
		}
	}
	return nil
}

// Escape sequences of the terminal (ECMA-48 and xterm's private modes).
const (
	screenEnter = "\x1b[?1049h\x1b[?25l\x1b[?7l" // alternate screen, no cursor, no line wrapping
	screenLeave = "\x1b[?7h\x1b[?25h\x1b[?1049l"
	screenHome  = "\x1b[H"
	screenRest  = "\x1b[J"
)

// watchScreen shows the status on the terminal's alternate screen and restores the terminal
// afterwards.
func watchScreen(ctx context.Context, out, in *os.File, answers <-chan answer, arranged View) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	keys := make(chan string)
	if term.IsTerminal(int(in.Fd())) {
		before, err := term.MakeRaw(int(in.Fd()))
		if err != nil {
			return fmt.Errorf("set up the terminal: %v", err)
		}
		defer func() { _ = term.Restore(int(in.Fd()), before) }()
		go readKeys(ctx, in, keys)
	}
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, syscall.SIGWINCH)
	defer signal.Stop(resized)

	if _, err := io.WriteString(out, screenEnter); err != nil {
		return err
	}
	defer func() {
		if _, leaveErr := io.WriteString(out, screenLeave); err == nil {
			err = leaveErr
		}
	}()
	s := screen{arranged: arranged}
	for {
		select {
		case a, ok := <-answers:
			if !ok {
				return nil
			}
			s.take(a)
		case key := <-keys:
			if s.handleKey(key) {
				return nil
			}
		case <-resized:
		case <-ctx.Done():
			return nil
		}
		s.width, s.height = terminal.Size(out)
		if err := s.draw(out, OptionsFor(out).Color); err != nil {
			return err
		}
	}
}

type screen struct {
	last          answer // the last status that was received
	problem       error  // why the last request failed, or nil
	top           int    // the first visible line
	width, height int

	arranged View
	typing   bool // the user is typing a filter
}

func (s *screen) take(a answer) {
	s.problem = a.err
	if a.err == nil {
		s.last = a
	}
}

// handleKey handles a key and reports whether to quit.
func (s *screen) handleKey(key string) bool {
	if s.typing {
		return s.typed(key)
	}
	page := max(s.height-2, 1)
	switch key {
	case "q", "Q", "\x03", "\x04": // Ctrl-C, Ctrl-D
		return true
	case "s":
		s.arranged.Order, s.top = s.arranged.Order.next(), 0
	case "/":
		s.typing = true
	case "\x1b":
		s.arranged.Filter = ""
	case "j", "\x1b[B", "\x1bOB":
		s.top++
	case "k", "\x1b[A", "\x1bOA":
		s.top--
	case " ", "\x1b[6~":
		s.top += page
	case "b", "\x1b[5~":
		s.top -= page
	case "g", "\x1b[H":
		s.top = 0
	case "G", "\x1b[F":
		s.top = 1 << 30
	}
	return false
}

// typed adds a key, or pasted text, to the filter.
func (s *screen) typed(key string) (quit bool) {
	if key == "\x1b" {
		s.typing, s.arranged.Filter = false, ""
		return false
	}
	if strings.HasPrefix(key, "\x1b") {
		return false // an arrow key or similar
	}
	for _, c := range key {
		switch {
		case c == '\x03' || c == '\x04':
			return true
		case c == '\r' || c == '\n':
			s.typing = false
			return false
		case c == '\x7f' || c == '\b':
			_, last := utf8.DecodeLastRuneInString(s.arranged.Filter)
			s.arranged.Filter = s.arranged.Filter[:len(s.arranged.Filter)-last]
		case unicode.IsPrint(c):
			s.arranged.Filter += string(c)
		}
	}
	s.top = 0
	return false
}

// draw writes the whole screen at once to avoid flicker.
func (s *screen) draw(w io.Writer, color bool) error {
	o := Options{Now: s.last.at, Width: s.width, Color: color, Arranged: s.arranged}
	lines := strings.Split(strings.TrimSuffix(statusText(s.last.status, o), "\n"), "\n")
	room := max(s.height-1, 1)
	s.top = max(min(s.top, len(lines)-room), 0)
	end := min(s.top+room, len(lines))

	var b bytes.Buffer
	b.WriteString(screenHome)
	for _, line := range lines[s.top:end] {
		b.WriteString(line + terminal.EraseLine + "\r\n")
	}
	b.WriteString(screenRest)
	fmt.Fprintf(&b, "\x1b[%d;1H%s%s", s.height, terminal.Cut(s.footer(len(lines), end), s.width), terminal.EraseLine)
	_, err := w.Write(b.Bytes())
	return err
}

func (s *screen) footer(lines, end int) string {
	if s.typing {
		return "show only: " + s.arranged.Filter + "_   Enter keeps it, Esc shows all"
	}
	text := s.last.at.Format(time.TimeOnly) + "  q quits"
	if s.problem != nil {
		return text + ", not up to date: " + terminal.Clean(s.problem.Error())
	}
	text += ", s sorts by " + string(cmp.Or(s.arranged.Order, ByFile).next()) + ", / filters"
	if s.arranged.Filter != "" {
		text += fmt.Sprintf(" (%q, Esc shows all)", s.arranged.Filter)
	}
	if s.top > 0 || end < lines {
		text += fmt.Sprintf(", lines %d to %d of %d", s.top+1, end, lines)
	}
	return text
}

// readKeys sends the typed keys until ctx ends. It may then still wait for one more, because a
// read from a terminal cannot be canceled.
func readKeys(ctx context.Context, in *os.File, keys chan<- string) {
	buf := make([]byte, 32)
	for {
		n, err := in.Read(buf)
		if err != nil {
			return
		}
		select {
		case keys <- string(buf[:n]):
		case <-ctx.Done():
			return
		}
	}
}
