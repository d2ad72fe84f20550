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
		"looking":    onceIf(s.state.looks(), w.looking),
		"failed":     onceIf(s.state.fails(), w.failed),
		"failure":    s.state.fails() == (s.failure != nil),
		"published":  s.state.fails() == published,
		"copies":     s.state.repeats() == (s.stopCopies != nil),
		"doubt":      (s.state == stateDoubtful) == (s.doubt != nil),
		"suspects":   onceIf(s.suspected, w.suspects),
		"mute":       s.state != stateMute || s.suspected,
		"checked":    !s.checked || s.state.trusted(),
		"overdue":    !s.overdue || !slices.Contains(w.lingering, s),
		"readmitted": s.failure == nil || !s.failure.Readmitted || s.failure.Outdated,
	}
}

// TestInvariants also shows that no event comes in a state that doesn't expect it: move would panic.
func TestInvariants(t *testing.T) {
	seen := map[[2]state]bool{}
	for seed := range uint64(20) {
		last := map[*server]state{}
		synctest.Test(t, func(t *testing.T) {
			runWorld(t, seed, func(w *world) {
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

func TestOnlyTrustedServersCanFail(t *testing.T) {
	for from, row := range transitions {
		for e, to := range row {
			if to.fails() && !from.repeats() || to.repeats() && !from.trusted() {
				t.Errorf("state %d leads to %d (%s)", from, to, e)
			}
		}
	}
}
