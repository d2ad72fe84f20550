package core

import (
	"strings"
	"testing"
	"time"
)

// TestSecondMove: lb1 has just handed over to lb2 when the next move begins. It may still have the VIPs, and the votes
// for lb2 may still be valid.
func TestSecondMove(t *testing.T) {
	plans := []plan{
		{n: 2, quorum: Witness, timers: Standard},
		{n: 2, quorum: Witness, timers: Fast},
		{n: 3, quorum: None, timers: Standard},
		{n: 3, quorum: Majority, timers: Standard},
		{n: 3, quorum: Majority, timers: Relaxed, startHold: 6 * time.Second},
	}
	fault := Health{Faults: []Fault{{Name: "track", Weight: 90, Sure: true}}}
	for _, c := range []struct {
		name      string
		directors int // at least
		on        int
		input     Input
		want      string
	}{
		{"back, asked on lb2", 2, 1, Failover{To: "lb1"}, "lb1"},
		{"back, asked on lb1", 2, 0, Failover{To: "lb1"}, "lb1"},
		{"back, asked on lb3", 3, 2, Failover{To: "lb1"}, "lb1"},
		{"to the best, asked on lb2", 2, 1, Failover{}, "lb1"},
		{"to the best, asked on lb1", 2, 0, Failover{}, "lb1"},
		{"away from lb2, asked on lb1", 2, 0, Failover{From: "lb2"}, "lb1"},
		{"away from lb1, asked on lb1", 2, 0, Failover{From: "lb1"}, "lb2"},
		{"the same again", 2, 0, Failover{To: "lb2"}, "lb2"},
		{"onward, asked on lb1", 3, 0, Failover{To: "lb3"}, "lb3"},
		{"onward, asked on lb2", 3, 1, Failover{To: "lb3"}, "lb3"},
		{"lb2 stops", 2, 1, Stop{}, "lb1"},
		{"a hard fault on lb2", 2, 1, Health{Faults: []Fault{{Name: "track"}}}, "lb1"},
		{"a track fails on lb2", 2, 1, fault, "lb1"},
	} {
		for _, p := range plans {
			if p.n < c.directors {
				continue
			}
			for pause := ms(2); pause < 2*time.Second; pause *= 3 {
				w := justMoved(t, uint64(pause), p)
				w.run(w.now + pause)
				w.log = &strings.Builder{}
				w.nodes[c.on].step(c.input)
				gap := w.gap(p.timers.Dead + time.Second)
				_, asked := c.input.(Failover)
				answered := strings.Contains(w.log.String(), "answer true")
				if n := w.active(); gap > 0 || n == nil || n.name != c.want || asked != answered || w.check.failed != "" {
					t.Errorf("%s, %s, after %v: no holder for %v, want %s at the end; %s\n%s",
						c.name, w.plan, pause, gap, c.want, w.check.failed, w.log)
					break
				}
			}
		}
	}
}

// justMoved returns a cluster at the moment at which lb2 has got the VIPs from lb1.
func justMoved(t *testing.T, seed uint64, p plan) *world {
	t.Helper()
	w := idle(seed, p)
	w.check.touch(w)
	w.nodes[0].step(Failover{To: "lb2"})
	for range 100 {
		if w.run(w.now + ms(1)); w.nodes[1].addrs[0].present {
			return w
		}
	}
	t.Fatalf("%s: lb2 doesn't take over; %s", p, w.check.failed)
	return nil
}

const duringOverlap = "no quorum, lb2 holds 5, lb2 releasing, lb2 offers 6, VIPs up, "

// A stop has a time limit, so its preparation doesn't wait for the end of the last move.
func TestPreparationDuringLastMove(t *testing.T) {
	s := newSituation()
	s.c.cfg.PrepareTimeout = ms(500)
	s.apply(duringOverlap + "stopping, turn, lb2 standby, after 500, turn")
	if s.state != Releasing {
		t.Errorf("%s at the end of the preparation", s.state)
	}
}

func TestFailoverThatWaits(t *testing.T) {
	expect(t, duringOverlap+"lb2 is wanted, turn", stateAfterTurn, []rule{
		{"", "active"},
		{"lb2 standby", "releasing"},
		{"failover to lb1, lb2 standby", "active"},
		{"after 6000, turn, lb2 standby", "active"}, // the operator was told that it timed out
		{"fault", "releasing"},
	})
}

func TestMoveRightAfterVote(t *testing.T) {
	expect(t, "voting, lb2 grants 6, turn, VIPs up, failover", stateAfterTurn, []rule{
		{"", "releasing"},
	})
}
