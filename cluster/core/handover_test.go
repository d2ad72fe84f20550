package core

import (
	"slices"
	"strings"
	"testing"
	"time"
)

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
		r, lb2 := active(t, func(cfg *Config) { cfg.Timers = c.timers })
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

// TestSuccessorDies: if the successor is dead, the failover returns an error that names it,
// and the holder keeps its VIPs.
func TestSuccessorDies(t *testing.T) {
	for _, before := range []time.Duration{0, ms(400), time.Second} {
		r, lb2 := active(t, nil)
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
			t.Errorf("dead %s before: %s after %q; the error names lb2: %t", before, r.state(), got, failed)
		}
	}
}

// TestStallDuringHandover: the holder's process stalls for longer than the time limit of the
// handover. It then changes its state exactly once, whether the successor answers or not.
func TestStallDuringHandover(t *testing.T) {
	for answers, want := range map[bool]string{
		true:  "releasing>standby(successor-has-it)",
		false: "releasing>active(successor-silent)",
	} {
		r, lb2 := active(t, nil)
		limit := takeTimeout + Standard.quiet()
		r.step(Failover{ID: 1})
		r.since()
		r.now += limit + ms(100)
		r.step(Tick{})
		if lb2.silent = !answers; answers {
			lb2.holds(2).says()
		}
		r.run(limit)
		if got := briefly(r.since()); !strings.Contains(got, want) || strings.Count(got, ">") != 1 {
			t.Errorf("the successor answers: %t: %s, want %s", answers, got, want)
		}
	}
}

// The old holder keeps the group for as long as the successor needs for its VIPs, but not for ever.
func TestHandoverOfManyAddresses(t *testing.T) {
	for _, tt := range []struct {
		needs    time.Duration
		want     State // after that time
		downtime time.Duration
	}{{21 * time.Second, Releasing, 0}, {23 * time.Second, Standby, time.Second}} {
		r := newRig(t, Config{Directors: 2, Quorum: None, Priority: 200, Addresses: 1000})
		next := r.peer("lb2")
		r.run(time.Second)
		r.step(AddressResult{Group: "web", Result: Up})
		r.step(Failover{})
		next.holds(r.c.groups[0].handed).state.Flags &^= IsUp
		if r.run(tt.needs); r.state() != tt.want {
			t.Fatalf("after %v: %s, want %s", tt.needs, r.state(), tt.want)
		}
		next.state.Flags |= IsUp
		next.says()
		if r.run(ms(250)); r.state() != tt.want {
			t.Errorf("during the overlap: %s, want %s", r.state(), tt.want)
		}
		if r.run(ms(50)); r.state() != Standby {
			t.Errorf("after the overlap: %s", r.state())
		}
		i := slices.IndexFunc(r.all, func(a Action) bool { _, ok := a.(Answer); return ok })
		if a := r.all[i].(Answer); !a.OK || a.Downtime != tt.downtime {
			t.Errorf("the successor needs %v: %+v", tt.needs, a)
		}
	}
}

// The director that takes over knows the downtime, too.
func TestDowntimeOnSuccessor(t *testing.T) {
	r := newRig(t, Config{Directors: 2, Quorum: None})
	old := r.peer("lb2").holds(1)
	r.run(time.Second)
	r.step(Failover{})
	old.send(&Message{Kind: KindHandover, Term: 2, Node: "lb1"})
	old.stands().says()
	r.run(ms(400))
	r.step(AddressResult{Group: "web", Result: Up})
	want := Answer{Group: "web", OK: true, Reason: Reason{Code: HolderKnown, Node: "lb1"}, Downtime: ms(400), From: "lb2"}
	if !slices.Contains(r.all, Action(want)) {
		t.Errorf("no %+v", want)
	}
}

func TestAnnouncementAfterLongOverlap(t *testing.T) {
	for addresses, want := range map[int]string{1: "", 1000: "announce"} {
		r := newRig(t, Config{Directors: 2, Quorum: None, Addresses: addresses})
		old := r.peer("lb2").holds(1)
		r.run(time.Second)
		old.state.State = Releasing
		old.send(&Message{Kind: KindHandover, Term: 2, Node: "lb1"})
		r.step(AddressResult{Group: "web", Result: Up})
		r.run(ms(100))
		r.since()
		old.stands()
		r.run(time.Second)
		if got := briefly(r.since()); got != want {
			t.Errorf("%d addresses: got %q, want %q", addresses, got, want)
		}
	}
}
