package director_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
)

var gone = checker.Result{AsksDrain: true, Reason: "status 410"}

// leaversFile has a second check, which is slower to rise.
func leaversFile(keys string) string {
	return `[[virtual]]
name = "web"
address = "192.0.2.10:80"
real = [{ address = "10.0.0.1" }, { address = "10.0.0.2" }]
check = [
  { type = "http", drain_status = 410, interval = "2s", timeout = "1s", fall = 3, rise = 3 },
  { type = "connect", interval = "2s", timeout = "1s", rise = 6 },
]
` + keys
}

// answerEach gives different results to the checks of leaversFile.
func (s *site) answerEach(n byte, http, connect checker.Result) {
	s.set(n, func(spec checker.Spec) checker.Result {
		if spec.Type == checker.HTTP {
			return http
		}
		return connect
	})
}

// wantAfter waits, and compares the weights and the state of web1.
func (s *site) wantAfter(wait time.Duration, when, weights, state string) {
	s.t.Helper()
	time.Sleep(wait)
	s.wantTable(when, weights)
	if r := s.firstReal(); r.State != state {
		s.t.Errorf("%s: web1 is %s (%s), want %s", when, r.State, r.Reason, state)
	}
}

func TestDrainStatusCoversAllChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, leaversFile(""))
		s.answerEach(1, gone, passes)
		s.wantAfter(2500*time.Millisecond, "after one answer", "0 1 -", status.StateUp)
		s.answer(1, closed, 0)
		s.wantAfter(14*time.Minute, "while it reboots", "0 1 -", status.StateUp)
		s.answer(1, passes, 0)
		s.wantAfter(9*time.Second, "one check has risen", "0 1 -", status.StateUp)
		s.wantAfter(4*time.Second, "both have", "1 1 -", status.StateUp)
		s.answer(1, closed, 0)
		s.wantAfter(3*time.Second, "a failure without notice", "0 1 -", status.StateDown)
	})
}

func TestDrainStatusReturnsByRiseAndSlowStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, leaversFile(`slow_start = "1m"`))
		s.answerEach(1, gone, passes)
		time.Sleep(2500 * time.Millisecond) // too short for fall
		s.answer(1, passes, 0)
		s.wantAfter(3500*time.Millisecond, "before rise", "0 100 -", status.StateUp)
		time.Sleep(5 * time.Second)
		if w := s.firstReal().Weight; w == 0 || w > 20 {
			t.Errorf("the weight is %d of 100, want the beginning of a slow start", w)
		}
	})
}

func TestDrainStatusEndsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, leaversFile("fail_open = {}\nfallback = { address = '10.0.0.3:80' }"))
		s.answerEach(1, gone, passes)
		s.answerEach(2, gone, passes)
		s.wantAfter(checker.DrainLimit-time.Second, "all have left", "0 0 1", status.StateUp)
		s.wantAfter(6*time.Second, "after the limit", "0 0 1", status.StateDown)
		s.wantAfter(time.Minute, "it still answers so", "0 0 1", status.StateDown)
	})
}

func TestDrainStatusHidesNoEarlierFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, leaversFile(""))
		s.answerEach(1, passes, closed)
		time.Sleep(3 * time.Second)
		s.answerEach(1, gone, closed)
		s.wantAfter(3*time.Second, "another check was down", "0 1 -", status.StateDown)
	})
}

func TestDrainStatusOverReloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, leaversFile(""))
		s.answerEach(1, gone, passes)
		time.Sleep(3 * time.Second)
		s.reload(edited(leaversFile(""), "fall = 3", "fall = 1, request = '/new'"))
		s.wantAfter(5*time.Second, "with a changed check", "0 1 -", status.StateUp)
		s.reload(edited(leaversFile(""), "drain_status = 410, ", ""))
		s.wantAfter(time.Second, "without the key", "0 1 -", status.StateDown)
	})
}

// wantTold waits, and compares the new lines of the journal with parts of them.
func (s *site) wantTold(wait time.Duration, want ...string) {
	s.t.Helper()
	last := s.journal.Last()
	time.Sleep(wait)
	got := slices.DeleteFunc(s.story(last), func(line string) bool { return strings.HasPrefix(line, " ") })
	if !slices.EqualFunc(got, want, strings.Contains) {
		s.t.Errorf("the journal has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestDrainStatusIsToldAsDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, leaversFile("fallback = { address = '10.0.0.3:80' }"))
		const asked = " of web asked for a drain (check 1 (http 80 /): status 410), and is draining; it counts as down at "
		s.answerEach(1, gone, passes)
		s.wantTold(3*time.Second, "weight: 10.0.0.1:80"+asked)
		r := s.firstReal()
		end := override.ClockText(r.Since.Add(checker.DrainLimit)) + " unless it is back"
		if !strings.HasSuffix(r.Reason, end) {
			t.Errorf("the reason is %q, want it to end with %q", r.Reason, end)
		}
		if got, want := r.ShownState()+": "+r.WeightReason, "draining: asked for a drain"; got != want {
			t.Errorf("web1 is %q, want %q", got, want)
		}
		s.answerEach(2, gone, passes)
		s.wantTold(3*time.Second, "weight: 10.0.0.2:80"+asked, "web is served by its fallback 10.0.0.3:80")
		s.answer(2, passes, 0)
		s.wantTold(time.Minute, "10.0.0.2:80 of web no longer asks for a drain, and is up: all 2 checks succeed; weight 0 to 1.",
			"web is up again: 1 of 2 real servers are up;")
		s.wantTold(checker.DrainLimit, "; it did not come back from its drain.")
	})
}
