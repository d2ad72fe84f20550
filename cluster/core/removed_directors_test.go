package core

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// joinedWorld returns a cluster of the first n of six machines.
func joinedWorld(seed uint64, n int) (w *world, members []*node) {
	w = newWorld(seed, plan{n: 6, quorum: Majority, timers: Standard, delay: ms(2), prio: [][]int{make([]int, 6)}})
	w.check.onlyDual = true
	members = slices.Clone(w.nodes[:n])
	for _, m := range members {
		m.listed = n
		m.start()
	}
	w.run(4 * time.Second)
	return w, members
}

// list applies a file with these directors.
func (n *node) list(members []*node) {
	var removed []string
	for _, o := range n.w.nodes {
		if o.listed > 0 && !slices.Contains(members, o) {
			removed = append(removed, o.name)
		}
	}
	n.listed = len(members)
	n.step(Reload{n.config()})
	n.step(Removed{removed})
}

// joinSchedule adds, removes and replaces directors under the conditions in docs/cluster.md. Between any two steps, the
// network may divide in another way, and a director may restart.
func joinSchedule(seed uint64) string {
	w, members := joinedWorld(seed, 3+int(seed%2))
	spare := w.nodes[len(members):]
	disturb := func() {
		switch sides := w.rng.Uint64(); w.rng.IntN(4) {
		case 0, 1:
			w.heal()
			w.split(func(i int) bool { return sides>>i&1 == 1 }, true)
		case 2:
			if n := w.any(); n.runs() {
				n.kill()
				n.start()
			}
		}
		w.run(w.now + w.between(0, ms(1500)))
	}
	for _, added := range spare {
		removes := len(members) > 2 && w.rng.IntN(3) > 0
		if removes {
			i := w.rng.IntN(len(members))
			members[i].off()
			members = slices.Delete(members, i, i+1)
		}
		others := members
		adds := !removes || w.rng.IntN(2) == 0
		if adds {
			members = append(members, added)
		}
		for _, i := range w.rng.Perm(len(others)) {
			disturb()
			others[i].list(members)
		}
		if adds {
			added.listed = len(members)
			added.start()
		}
		disturb()
	}
	w.heal()
	for _, n := range members[len(members)/2+1:] {
		n.off()
	}
	if w.run(w.now + 6*time.Second); w.active() == nil {
		w.check.fail(w, "most of the %d listed directors run, and none is active", len(members))
	}
	return w.check.failed
}

func TestJoinSchedules(t *testing.T) {
	t.Parallel()
	runs := uint64(max(*simRuns/20, 150))
	if !fullSize() {
		runs = 20
	}
	first := simFirst()
	for seed := first; seed < first+runs; seed++ {
		if failed := joinSchedule(seed); failed != "" {
			t.Fatalf("seed %d: %s", seed, failed)
		}
	}
}

// This is why the manual says to switch a director off before its removal.
func TestRemovalOfRunningDirectorsGivesTwoMajorities(t *testing.T) {
	w, members := joinedWorld(1, 3)
	w.split(func(i int) bool { return i == 2 }, true)
	members[2].list(members[2:])
	w.run(w.now + 2*time.Second)
	if want := "both hold"; !strings.Contains(w.check.failed, want) {
		t.Errorf("got %q, want %q", w.check.failed, want)
	}
}

// answerText returns the reason in the answer to an operator, or "".
func answerText(s *situation) any {
	s.turn()
	for _, a := range s.c.actions {
		if a, ok := a.(Answer); ok {
			return a.Reason
		}
	}
	return ""
}

func TestFailoverWithoutMajority(t *testing.T) {
	const want = "only 1 of 3 directors are connected, not the majority; `ipvsd status` says what to do"
	expect(t, "lb2 silent 400, lb3 silent 400", answerText, []rule{
		{"failover to lb1", want},
		{"lb2 is wanted", want},
	})
}
