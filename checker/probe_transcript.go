package checker

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// transcript writes a log of one check, for `ipvsd probe`. It is nil for normal checks; its
// methods then do nothing. Test for nil before you format a whole answer for it.
type transcript struct {
	w    io.Writer
	last time.Time // start of the current step
}

// note writes a line about the check itself.
func (t *transcript) note(format string, args ...any) {
	if t != nil {
		fmt.Fprintf(t.w, "* "+format+"\n", args...)
	}
}

// done is like note and adds the time since the previous call of done.
func (t *transcript) done(format string, args ...any) {
	if t == nil {
		return
	}
	now := time.Now()
	fmt.Fprintf(t.w, "* %s (%s)\n", fmt.Sprintf(format, args...), short(now.Sub(t.last)))
	t.last = now
}

// sent and received write the data that was sent and received, line by line.
func (t *transcript) sent(text string)     { t.lines("> ", text) }
func (t *transcript) received(text string) { t.lines("< ", text) }

// sentBytes and receivedBytes do the same for data that may be binary.
func (t *transcript) sentBytes(b []byte) {
	if t != nil {
		t.sent(readable(b))
	}
}

func (t *transcript) receivedBytes(b []byte) {
	if t != nil {
		t.received(readable(b))
	}
}

func (t *transcript) lines(mark, text string) {
	if t == nil {
		return
	}
	text = strings.TrimRight(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
	for line := range strings.SplitSeq(text, "\n") {
		columns := strings.Split(line, "\t") // a pattern has to match the tabs
		for i := range columns {
			columns[i] = printable(columns[i])
		}
		fmt.Fprintln(t.w, strings.TrimRight(mark+strings.Join(columns, "\t"), " "))
	}
}

func (t *transcript) verdict(r Result) {
	word := "down"
	switch {
	case r.Void:
		word = "no result"
	case r.OK:
		word = "up"
	}
	fmt.Fprintf(t.w, "= %s: %s (%s in all)\n", word, r.Reason, short(r.Duration))
}

// short rounds a duration to a readable precision.
func short(d time.Duration) string {
	switch {
	case d < 10*time.Millisecond:
		return d.Round(time.Microsecond).String()
	case d < time.Second:
		return d.Round(100 * time.Microsecond).String()
	}
	return d.Round(time.Millisecond).String()
}

// dump returns the length and the first bytes of b in hexadecimal.
func dump(b []byte) string {
	const most = 48
	if len(b) <= most {
		return fmt.Sprintf("%d bytes: % x", len(b), b)
	}
	return fmt.Sprintf("%d bytes: % x …", len(b), b[:most])
}

// readable returns b unchanged if it is text, else as a dump.
func readable(b []byte) string {
	for _, c := range b {
		if c < ' ' && c != '\n' && c != '\r' && c != '\t' {
			return dump(b)
		}
	}
	return string(b)
}
