package scenario

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

func says(t *testing.T, out string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(out, w) {
			t.Errorf("lacks %q:\n%s", w, out)
		}
	}
}

// noneFailed fails the test where a client saw a failed request.
func noneFailed(t *testing.T, r lab.Report) {
	t.Helper()
	if len(r.Failed) > 0 || r.OK == 0 {
		t.Errorf("want no failed request: %v", r)
	}
}

func noneBroken(t *testing.T, when string, held []*lab.Hold) {
	t.Helper()
	broken := 0
	for _, h := range held {
		if r := h.Stop(); r.Broken != nil || r.Answered < r.Sent-1 {
			broken++
		}
	}
	if broken > 0 {
		t.Errorf("%s: %d of %d connections broke or hang", when, broken, len(held))
	}
}

func atMostBroken(t *testing.T, when string, r *lab.Resting, limit int) {
	t.Helper()
	broken, all := r.Broken()
	t.Logf("%s: %d of %d connections broke", when, broken, all)
	if broken > limit || all == 0 {
		t.Errorf("%s: want at most %d", when, limit)
	}
}

// poll reports whether ok returns true within a time. It asks only twice a second, because a status is expensive in the lab.
func poll(limit time.Duration, ok func() bool) bool {
	for end := time.Now().Add(limit); !ok(); time.Sleep(500 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// commandSays runs a command on the director's socket, and wants an exit status and some words.
func commandSays(f *farm.Farm, command string, want int, words ...string) {
	f.T.Helper()
	says(f.T, f.WantExit(want, strings.Fields(command)...), words...)
}
