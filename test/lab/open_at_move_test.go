package lab

import (
	"strings"
	"syscall"
	"testing"
	"time"
)

// A request begins every 20 ms. The director a or b answers it, or it fails.
func TestServedByDirectors(t *testing.T) {
	errs := map[string]error{"reset": syscall.ECONNRESET, "refused": syscall.ECONNREFUSED, "lost": syscall.ETIMEDOUT}
	for _, tt := range []struct {
		requests string
		each     time.Duration
		failed   int
	}{
		{"a reset b", time.Millisecond, 0},
		{"a reset b reset a", time.Millisecond, 0},
		{"a reset reset b", 30 * time.Millisecond, 0},
		{"a reset reset b", time.Millisecond, 1},
		{"a reset a b", time.Millisecond, 1},
		{"a b reset b", time.Millisecond, 1},
		{"reset a reset", time.Millisecond, 2},
		{"a refused b", time.Millisecond, 1},
		{"a lost b", time.Millisecond, 1},
	} {
		var samples []sample
		for i, word := range strings.Fields(tt.requests) {
			start := time.UnixMilli(20 * int64(i))
			samples = append(samples, sample{start: start, end: start.Add(tt.each), server: word, err: errs[word]})
		}
		l := &Load{samples: samples}
		if r := l.Report(); r.OK+len(r.Failed) != len(samples) {
			t.Errorf("%s, without the option: a request is left out: %v", tt.requests, r)
		}
		ServedByDirectors()(l)
		if r := l.Report(); len(r.Failed) != tt.failed {
			t.Errorf("%s, each %v: want %d failed: %v", tt.requests, tt.each, tt.failed, r)
		}
	}
}
