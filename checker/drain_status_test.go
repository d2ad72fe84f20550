package checker

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestFirstResultBeginsDrainOnlyAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startChecker(t, Options{Probe: func(context.Context, Spec) Result { return Result{AsksDrain: true} }})
		watch := func(addr string) Watch {
			return Watch{ID: ID(addr), Spec: &Spec{Type: HTTP, DrainStatus: 410, Target: netip.MustParseAddrPort(addr), Interval: time.Second}}
		}
		known, added := watch("192.0.2.1:80"), watch("192.0.2.2:80")
		c.Set([]Watch{known})
		time.Sleep(5 * time.Second)
		c.Set([]Watch{known, added})
		time.Sleep(5 * time.Second)
		if s, _ := c.Status(known.ID); s.State != Up || !s.Drains() {
			t.Errorf("the server of the start: %+v, want a drain", s)
		}
		if s, _ := c.Status(added.ID); s.State != Down {
			t.Errorf("the added server: %+v, want down", s)
		}
	})
}

var asksDrain = Result{AsksDrain: true, Reason: "status 410"}

// inTurn returns a Checker whose checks give these results, and then repeat the last one.
func inTurn(t *testing.T, results ...Result) *Checker {
	return startChecker(t, Options{Probe: func(context.Context, Spec) Result {
		r := results[0]
		if len(results) > 1 {
			results = results[1:]
		}
		return r
	}})
}

func drainingWatch(earlier time.Time) Watch {
	spec := &Spec{Type: HTTP, DrainStatus: 410, Target: netip.MustParseAddrPort("192.0.2.1:80"), Interval: time.Second}
	return Watch{ID: "web1", Spec: spec, Rise: 3, Fall: 3, DrainUntil: earlier}
}

func TestDrainOfEarlierProcess(t *testing.T) {
	passes, fails := good("status 200"), bad("connection refused")
	for _, c := range []struct {
		name    string
		earlier time.Duration // until the end of the stored drain
		results []Result
		want    State
		drain   time.Duration // what is left of the drain after the first minute; 0: none
	}{
		{"still asks", 5 * time.Minute, []Result{asksDrain}, Up, 4 * time.Minute},
		{"has stopped", 5 * time.Minute, []Result{fails}, Up, 4 * time.Minute},
		{"can't be checked", 5 * time.Minute, []Result{void("no socket")}, Unknown, 0},
		{"can't be checked at first", 5 * time.Minute, []Result{void("no socket"), fails}, Up, 4 * time.Minute},
		{"is back, and fails", 5 * time.Minute, []Result{passes, fails}, Down, 0},
		{"is back, and asks again", 5 * time.Minute, []Result{passes, asksDrain}, Up, 14 * time.Minute},
		{"asks beyond the end", -time.Minute, []Result{asksDrain}, Down, 0},
		{"the clock was set back", 24 * time.Hour, []Result{fails}, Up, 14 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			checker := inTurn(t, c.results...)
			checker.Set([]Watch{drainingWatch(time.Now().Add(c.earlier))})
			time.Sleep(time.Minute)
			s, _ := checker.Status("web1")
			left := max(time.Until(s.DrainUntil), 0).Round(time.Minute)
			if s.State != c.want || left != c.drain {
				t.Errorf("%s: got %s with a drain of %s, want %s with %s", c.name, s.State, left, c.want, c.drain)
			}
		})
	}
}

func TestDrainStatusIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := inTurn(t, good("status 200"), bad("status 503"), asksDrain)
		c.Set([]Watch{drainingWatch(time.Time{})})
		time.Sleep(time.Minute)
		c.CheckNow(t.Context(), []ID{"web1"})
		synctest.Wait()
		if s, _ := c.Status("web1"); s.Bad != 1 || s.LastFailure.Reason != "status 503" {
			t.Errorf("got %d failures, the last with %q; want only status 503", s.Bad, s.LastFailure.Reason)
		}
	})
}

func TestDrainStatusIsFailureAfterTheDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := inTurn(t, asksDrain)
		c.Set([]Watch{drainingWatch(time.Time{})})
		time.Sleep(time.Minute)
		for c.States()["web1"] != Down {
			<-c.Changed()
		}
		if s, _ := c.Status("web1"); s.LastFailure == nil {
			t.Error("the server is down without a last failure")
		}
		time.Sleep(10 * time.Second)
		if s, _ := c.Status("web1"); s.Bad == 0 {
			t.Error("no check of the server that is down counts as failed")
		}
	})
}

func TestChangeOfOneWatchOfSharedCheckIsSignaled(t *testing.T) {
	for _, quick := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			c := inTurn(t, good("status 200"), good("status 200"), good("status 200"), bad("status 503"))
			watches := []Watch{drainingWatch(time.Time{}), drainingWatch(time.Time{})}
			watches[1].ID, watches[1-quick].Fall = "web2", 1000
			c.Set(watches)
			for deadline := time.After(time.Minute); c.States()[watches[quick].ID] != Down; {
				select {
				case <-c.Changed():
				case <-deadline:
					t.Fatalf("no signal says that %s is down", watches[quick].ID)
				}
			}
		})
	}
}

func TestFailureAtStartIsNoDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := inTurn(t, bad("connection refused"))
		c.Set([]Watch{drainingWatch(time.Time{})})
		time.Sleep(time.Minute)
		if s, _ := c.Status("web1"); s.State != Down {
			t.Errorf("got %+v, want down", s)
		}
	})
}
