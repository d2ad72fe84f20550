package scenario

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

func Says(t *testing.T, out string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(out, w) {
			t.Errorf("lacks %q:\n%s", w, out)
		}
	}
}

// NoneFailed fails the test where a client saw a failed request.
func NoneFailed(t *testing.T, r lab.Report) {
	t.Helper()
	if len(r.Failed) > 0 || r.OK == 0 {
		t.Errorf("want no failed request: %v", r)
	}
}

func NoneBroken(t *testing.T, when string, held []*lab.Hold) {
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

func AtMostBroken(t *testing.T, when string, r *lab.Resting, limit int) {
	t.Helper()
	broken, all := r.Broken()
	t.Logf("%s: %d of %d connections broke", when, broken, all)
	if broken > limit || all == 0 {
		t.Errorf("%s: want at most %d", when, limit)
	}
}

// Poll reports whether ok returns true within a time. It asks only twice a second, because a status is expensive in the lab.
func Poll(limit time.Duration, ok func() bool) bool {
	for end := time.Now().Add(limit); !ok(); time.Sleep(500 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// AllServe reports whether the kernel has two real servers with weight.
func AllServe(f *farm.Farm) bool {
	return strings.Count(farm.ReadTable(f.T, f.Host), " -w 1") == 2
}

// Shows checks that each pattern matches the output.
func Shows(t *testing.T, out string, patterns ...string) {
	t.Helper()
	for _, want := range patterns {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("the output has no %s", want)
		}
	}
}

// Told has ipvsd explain something and wants each of the patterns in the answer,
// in this order.
func Told(t *testing.T, what, out string, code int, patterns ...string) {
	t.Helper()
	t.Logf("%s:\n%s", what, out)
	if code != 0 {
		t.Errorf("%s: exit %d", what, code)
	}
	rest := out
	for _, p := range patterns {
		at := regexp.MustCompile(p).FindStringIndex(rest)
		if at == nil {
			t.Errorf("%s lacks %q, or not in this place:\n%s", what, p, out)
			return
		}
		rest = rest[at[1]:]
	}
}

// Applies writes a director's file, runs a command there, and wants an exit status and some words.
func Applies(l *farm.Director, file, command string, want int, words string) {
	l.T.Helper()
	l.Write(file)
	out, code := l.Try(strings.Fields(command)...)
	if code != want || !strings.Contains(out, words) {
		l.T.Fatalf("%s on %s: exit %d, want %d and %q:\n%s", command, l.Name, code, want, words, out)
	}
}

// NoticeWithin is the time after which a failure of clients must be a problem.
const NoticeWithin = 15 * time.Second

func HasConflict(s status.Status) bool {
	return slices.ContainsFunc(s.Addresses, func(a status.Address) bool { return a.Conflict != "" })
}

// OutageAfter returns for how long clients fail after harm, which must move the address to another director.
func OutageAfter(c *farm.Cluster, to string, harm func()) time.Duration {
	c.T.Helper()
	load := c.Client.Load("http://" + farm.VIP4 + "/")
	time.Sleep(200 * time.Millisecond)
	harm()
	moved := load.WaitFor(func(r lab.Report) bool { return r.Servers[to].Count > 10 }, 15*time.Second)
	r := load.Stop()
	if c.T.Logf("%v", r); !moved {
		c.T.Fatalf("%s doesn't serve", to)
	}
	return r.Outage.Duration()
}

// Patience is how long a step of the tutorial may take, in the lab's virtual time.
const Patience = 60 * time.Second
