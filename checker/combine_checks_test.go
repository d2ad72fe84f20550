package checker

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestCombine(t *testing.T) {
	at := func(s int) time.Time { return time.Date(2026, 3, 1, 12, 0, s, 0, time.UTC) }
	result := func(ok bool, reason string, s int) Result { return Result{OK: ok, Reason: reason, Start: at(s)} }
	up := Status{State: Up, Since: at(1), Last: result(true, "fine", 9), Good: 5, Streak: 5, Percent: 100}
	later := Status{State: Up, Since: at(3), Last: result(true, "too", 8), Good: 3, Bad: 1, Streak: 2, Percent: 50}
	failing := Status{State: Up, Since: at(1), Last: result(false, "timeout", 7), LastFailure: new(result(false, "timeout", 7)), Bad: 1, Streak: -1, Percent: 100}
	down := Status{State: Down, Since: at(4), Last: result(false, "refused", 6), LastFailure: new(result(false, "refused", 6)), Bad: 2, Streak: -2, Percent: 100}
	earlier := down
	earlier.Since = at(2)
	unknown := Status{Last: Result{Reason: "not checked yet"}, Percent: 100}
	for _, tt := range []struct {
		name   string
		checks []Status
		want   Status
	}{
		{"all up", []Status{up, later}, Status{
			State: Up, Since: at(3), Last: result(true, "all 2 checks succeed", 9), Good: 8, Bad: 1, Streak: 2, Percent: 50,
		}},
		{"one is down", []Status{up, down, later}, Status{
			State: Down, Since: at(4), Last: result(false, "check 2: refused", 6), LastFailure: new(result(false, "check 2: refused", 6)),
			Good: 8, Bad: 3, Streak: -2, Percent: 50,
		}},
		{"down since the first", []Status{down, earlier}, Status{
			State: Down, Since: at(2), Last: result(false, "check 1: refused", 6), LastFailure: new(result(false, "check 1: refused", 6)),
			Bad: 4, Streak: -2, Percent: 100,
		}},
		{"down without the other's verdict", []Status{unknown, down}, Status{
			State: Down, Since: at(4), Last: result(false, "check 2: refused", 6), LastFailure: new(result(false, "check 2: refused", 6)),
			Bad: 2, Streak: -2, Percent: 100,
		}},
		{"one has no verdict", []Status{up, unknown}, Status{
			State: Unknown, Last: Result{Reason: "check 2: not checked yet"}, Good: 5, Percent: 100,
		}},
		{"up and failing", []Status{up, failing}, Status{
			State: Up, Since: at(1), Last: result(false, "check 2: timeout", 7), LastFailure: new(result(false, "check 2: timeout", 7)),
			Good: 5, Bad: 1, Streak: -1, Percent: 100,
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.want.Checks = tt.checks
			if diff := cmp.Diff(tt.want, combine([]string{"check 1", "check 2", "check 3"}, tt.checks)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// TestSeveralChecks: a real server is up only if all its checks succeed, also if they
// are added by a reload.
func TestSeveralChecks(t *testing.T) {
	f := newFakes()
	check := func(request string, fall int) Watch {
		w := web(request)
		w.ID, w.Fall = "a", fall
		return w
	}
	turn(t, Options{Probe: f.probe}, func(c *Checker) {
		c.Set([]Watch{check("one", 1)})
		time.Sleep(time.Minute)
		wantState(t, c, "a", Up)

		f.set("/two", bad("broken"))
		c.Set([]Watch{check("one", 1), check("two", 3)})
		time.Sleep(100 * time.Millisecond)
		wantState(t, c, "a", Up) // the first result of an added check does not decide
		time.Sleep(time.Minute)
		wantState(t, c, "a", Down)
		if s, _ := c.Status("a"); s.Last.Reason != "check 2 (http 80 /two): broken" || len(s.Checks) != 2 {
			t.Errorf("%d checks, reason %q", len(s.Checks), s.Last.Reason)
		}

		c.Set([]Watch{check("one", 1)})
		time.Sleep(time.Second)
		wantState(t, c, "a", Up)
	})
}

func TestNameOfCheck(t *testing.T) {
	target := netip.MustParseAddrPort("192.0.2.11:8080")
	for want, spec := range map[string]Spec{
		"check 2 (http 8080 /)":                  {Type: HTTP, Target: target},
		"check 2 (http 8080 /health)":            {Type: HTTP, Target: target, Request: "/health?token=secret"},
		"check 2 (https 8080 a.example/graphs/)": {Type: HTTPS, Target: target, Request: "/graphs/", VirtualHost: "a.example"},
		"check 2 (http_proxy 8080 a.example/)":   {Type: HTTPProxy, Target: target, Request: "http://me:secret@a.example/"},
		"check 2 (redis 8080)":                   {Type: Redis, Target: target, Request: "key"},
		"check 2 (ping)":                         {Type: Ping},
	} {
		if got := spec.Name(1); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
