package checker

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestDrainAtStartWithTwoChecks has a server whose first check asks for a drain.
func TestDrainAtStartWithTwoChecks(t *testing.T) {
	for _, c := range []struct {
		name       string
		own, other State
		want       bool
	}{
		{"no verdict yet", Unknown, Unknown, true},
		{"the other check has failed", Unknown, Down, false},
		{"the check has passed, the other is still to come", Up, Unknown, false},
	} {
		server := checks{{fromStart: true}, {fromStart: true}}
		for i, state := range []State{c.own, c.other} {
			server[i].health.State = state
			server[i].update(func(s *Status) { s.State = state })
		}
		if got := !server.drainFor(server[0], Result{AsksDrain: true, Start: time.Now()}).IsZero(); got != c.want {
			t.Errorf("%s: got a drain: %t, want %t", c.name, got, c.want)
		}
	}
}

func TestFirstDrainHasNoEarlierOne(t *testing.T) {
	w, now := &watch{fromStart: true}, time.Now()
	got := checks{w}.drainFor(w, Result{AsksDrain: true, Start: now})
	if want := now.Add(DrainLimit); !got.Equal(want) {
		t.Errorf("got a drain until %v, want %v", got, want)
	}
}

func TestOtherFailureDuringDrainIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := inTurn(t, good("status 200"), asksDrain, bad("connection refused"))
		checker.Set([]Watch{drainingWatch(time.Time{})})
		time.Sleep(time.Minute)
		s, _ := checker.Status("web1")
		if s.LastFailure == nil || s.LastFailure.Reason != "connection refused" {
			t.Errorf("got the last failure %+v, want the refused connection", s.LastFailure)
		}
	})
}
