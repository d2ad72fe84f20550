package core

import (
	"strings"
	"testing"
	"time"
)

// serving returns an active director, and a standby whose advert has just arrived.
func serving(t *testing.T, timers Timers) (*rig, *actor) {
	r := newRig(t, Config{Directors: 2, Priority: 200, Quorum: None, Timers: timers})
	lb2 := r.peer("lb2")
	r.run(5 * time.Second)
	r.step(AddressResult{Group: "web", Result: Up})
	if r.state() != Active {
		t.Fatalf("%s: %s", r.state(), briefly(r.since()))
	}
	r.since()
	return r, lb2
}

// TestSlowHandover: a planned failover succeeds if one of the directors is slow for a
// moment, and the holder keeps its VIPs until then.
func TestSlowHandover(t *testing.T) {
	const suspected = 400 * time.Millisecond // between Suspect and Dead of an actor
	silentAtFirst := func(in Input) func(*rig, *actor) {
		return func(r *rig, lb2 *actor) {
			lb2.silent = true
			r.run(suspected)
			r.step(in)
			r.run(ms(50))
			lb2.says()
		}
	}
	for _, c := range []struct {
		name   string
		timers Timers
		before func(r *rig, lb2 *actor)
	}{
		{"the successor is silent when the operator asks", Standard, silentAtFirst(Failover{ID: 1})},
		{"the successor is silent when the holder is stopped", Standard, silentAtFirst(Stop{})},
		{"the successor is silent after the offer", Standard, func(r *rig, lb2 *actor) {
			lb2.silent = true
			r.step(Failover{ID: 1})
			r.run(suspected)
		}},
		{"the successor ignores offers after its stall", Relaxed, func(r *rig, _ *actor) {
			r.step(Failover{ID: 1})
			r.run(Relaxed.quiet() + repeatInterval)
		}},
		{"both stand still after the offer", Standard, func(r *rig, _ *actor) {
			r.step(Failover{ID: 1})
			r.now += time.Second
			r.step(Tick{})
			r.run(Standard.quiet() + repeatInterval)
		}},
	} {
		r, lb2 := serving(t, c.timers)
		if c.before(r, lb2); r.state() != Releasing {
			t.Errorf("%s: %s after %q", c.name, r.state(), briefly(r.since()))
			continue
		}
		lb2.holds(2).says()
		r.run(ms(100))
		if got := briefly(r.since()); !strings.Contains(got, "releasing>standby(successor-has-it)") {
			t.Errorf("%s: %q", c.name, got)
		}
	}
}

// TestSuccessorDies: the holder keeps its VIPs and tells the operator.
func TestSuccessorDies(t *testing.T) {
	for _, before := range []time.Duration{0, ms(400), time.Second} {
		r, lb2 := serving(t, Standard)
		lb2.silent = true
		r.run(before)
		r.step(Failover{ID: 1})
		r.run(time.Second)
		actions, failed := r.since(), false
		for _, a := range actions {
			if a, ok := a.(Answer); ok {
				failed = !a.OK && strings.Contains(a.Reason.String(), "lb2")
			}
		}
		if got := briefly(actions); !failed || r.state() != Active || strings.Contains(got, "drop") {
			t.Errorf("dead %s before: %s after %q; the operator knows: %t", before, r.state(), got, failed)
		}
	}
}
