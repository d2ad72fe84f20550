package core

import (
	"encoding/json"
	"testing"
)

func init() {
	report := func(s *situation, a Ability) {
		s.p.adv.Digest++
		Abilities{Director: s.p.name, Digest: s.p.adv.Digest, Groups: map[string]Ability{"web": a}}.apply(s.c)
	}
	peerPhrases["process"] = func(s *situation) { report(s, Ability{Faults: map[string]int{"process": s.n}}) }
	peerPhrases["file"] = func(s *situation) { report(s, Ability{Faults: map[string]int{"file": s.n}}) }
	peerPhrases["unchecked"] = func(s *situation) { report(s, Ability{Faults: map[string]int{"process": NoVerdict}}) }
	peerPhrases["names no faults"] = func(s *situation) { report(s, Ability{}) }
	peerPhrases["just started"] = func(s *situation) { s.p.since = s.c.now }
	ownPhrases["just moved"] = func(s *situation) { s.planned = true }
	ownPhrases["stored by 0.7"] = func(s *situation) { s.choice.Handicaps = nil }
	ownPhrases["stored"] = func(s *situation) {
		text, _ := json.Marshal(s.choice)
		s.choice = nil
		_ = json.Unmarshal(text, &s.choice)
	}
}

func pinnedAfterTurn(s *situation) any {
	s.turn()
	return s.c.Status().Groups[0].Pinned
}

func TestSharedTrackCountsAgain(t *testing.T) {
	expect(t, pair+"active, tracks 20", pinnedAfterTurn, []rule{
		{"lb2 process 20, pinned", true},
		{"lb2 process 20, pinned, lb2 process 0", false},
		{"lb2 process 20, pinned, stored, lb2 process 0", false},
		{"lb2 process 20, pinned, stored by 0.7, turn, lb2 process 0", false},
		{"lb2 process 20, pinned, lb2 file 20", false},
		{"lb2 process 20, pinned, lb2 unchecked", true},
		{"lb2 process 20, pinned, lb2 names no faults", true},
		{"lb2 process 20, pinned, lb2 process 0, lb2 has news", true},
		{"lb2 process 20, pinned, lb2 process 0, lb2 fault", true},
		{"lb2 process 20, pinned, lb2 process 0, well", true},
		{"lb2 process 40, pinned, lb2 process 20", true},
		{"lb2 process 5, pinned, lb2 process 0", false},
		{"lb2 process 5, pinned, lb2 process 0, tracks 15", true},
		{"lb2 file 20, pinned, lb2 file 0", true},
		{"lb2 unchecked, pinned, lb2 process 0", true},
		{"lb2 unchecked, pinned, lb2 process 20, turn, lb2 process 0", false},
		{"lb2 process 0, pinned, stored by 0.7", true},
		{"lb2 process 0, pinned, just moved, after 2999, lb2 process 20, turn, lb2 process 0", false},
		{"lb2 process 0, pinned, just moved, after 3000, lb2 process 20, turn, lb2 process 0", true},
	})
	expect(t, "active, tracks 20, lb2 process 20", pinnedAfterTurn, []rule{
		{"lb3 process 20, pinned, lb3 process 0", false},
		{"lb3 process 0, pinned, lb2 process 0", true},
		{"lb3 process 0, lb3 silent 1000, pinned, lb3 silent 0", false},
		{"lb3 process 0, lb3 withdrawn, pinned", true},
		{"lb3 process 0, lb3 withdrawn, pinned, lb2 process 0", false},
	})
}

func TestSharedLossOfWitnessCountsAgain(t *testing.T) {
	expect(t, "active, lb3 left, witnesses 2", func(s *situation) any {
		s.apply("turn, after 5000")
		return stateAfterTurn(s)
	}, []rule{
		{"reaches 0, lb2 reaches 0, pinned, lb2 reaches 1", "releasing"},
		{"reaches 1, lb2 reaches 1, pinned, lb2 reaches 2", "releasing"},
		{"reaches 1, lb2 reaches 1, pinned, lb2 reaches 2, turn, reaches 2", "active"},
		{"reaches 0, lb2 reaches 1, pinned, lb2 reaches 2, turn, reaches 1", "active"},
		{"reaches 0, lb2 reaches 2, pinned, just moved, lb2 just started, lb2 reaches 0, turn, lb2 reaches 2", "active"},
	})
}

func TestServiceThatNobodyServedCountsAgain(t *testing.T) {
	expect(t, pair+"active, lb2 gave it", stateAfterTurn, []rule{
		{"serves:A0, lb2 serves:A0, pinned, lb2 serves:AA", "releasing"},
		{"serves:00, lb2 serves:A0, pinned, lb2 serves:AA", "releasing"},
		{"serves:00, lb2 serves:A0, pinned", "active"},
	})
}

func TestForcedWithdrawalAcceptsNothingAfterItsEnd(t *testing.T) {
	expect(t, pair+"active, lb2 gave it", func(s *situation) any {
		s.its().Flags, s.its().Priority = Eligible, 100
		return stateAfterTurn(s)
	}, []rule{{"serves:A0, lb2 serves:AA, pinned, lb2 withdrawn, turn", "releasing"}})
}
