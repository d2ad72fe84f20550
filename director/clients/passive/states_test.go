package passive

import (
	"slices"
	"testing"
	"testing/synctest"
)

// invariants are those in the comment on state.
func invariants(w *Watcher, s *server) map[string]bool {
	onceIf := func(wanted bool, list []*server) bool {
		i := slices.Index(list, s)
		return wanted == (i >= 0) && !slices.Contains(list[i+1:], s)
	}
	_, published := w.Failures()[s.reals[0].pair()]
	return map[string]bool{
		"probing":      onceIf(s.state.probing(), w.probing),
		"failed":       onceIf(s.state.fails(), w.failed),
		"failure":      s.state.fails() == (s.failure != nil),
		"published":    s.state.fails() == published,
		"retransmits":  s.state.retransmits() == (s.stopRetransmitting != nil),
		"inconclusive": (s.state == stateInconclusive) == (s.inconclusive != nil),
		"suspects":     onceIf(s.suspected, w.suspects),
		"ping failed":  s.state != statePingFailed || s.suspected,
		"checked":      !s.checked || s.state.verified(),
		"overdue":      !s.overdue || !slices.Contains(w.overdueTimers, s),
		"readmitted":   s.failure == nil || !s.failure.Readmitted || s.failure.Outdated,
	}
}

// TestInvariants also shows that no event comes in a state that doesn't expect it: move would panic.
func TestInvariants(t *testing.T) {
	seen := map[[2]state]bool{}
	for seed := range uint64(20) {
		last := map[*server]state{}
		synctest.Test(t, func(t *testing.T) {
			simulate(t, seed, func(w *simulation) {
				for _, s := range w.all {
					for name, holds := range invariants(w.Watcher, s) {
						if !holds {
							t.Fatalf("seed %d: %q doesn't hold for %+v", seed, name, *s)
						}
					}
					seen[[2]state{last[s], s.state}] = true
					last[s] = s.state
				}
			})
		})
	}
	for from, row := range transitions {
		for e, to := range row {
			if !seen[[2]state{from, to}] {
				t.Errorf("no server went from state %d to %d (%s)", from, to, e)
			}
		}
	}
}

func TestOnlyVerifiedServersCanFail(t *testing.T) {
	for from, row := range transitions {
		for e, to := range row {
			if to.fails() && !from.retransmits() || to.retransmits() && !from.verified() {
				t.Errorf("state %d leads to %d (%s)", from, to, e)
			}
		}
	}
}
