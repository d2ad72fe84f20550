package core

import "testing"

func TestHolderAndItsAddresses(t *testing.T) {
	expect(t, "active", afterTurn, []rule{
		{"not up, after 5019, addresses 1", "active"},
		{"not up, after 5000", "fault, drop, yield 5"},
		{"VIPs failed, after 999", "fault, drop, yield 5"},
		{"VIPs failed, after 1000", "standby, drop, yield 5"},
		{"VIPs expiring", "fault, drop, yield 5"},
		{"serves:AA, lb2 serves:00, lb3 serves:A0, VIPs expiring", "fault, drop, yield 5"},
		{"serves:AA, lb2 serves:00, lb3 serves:00, VIPs expiring", "active"},
		{"alone, directors 1, VIPs expiring", "active"},
		{"stranger claims", "active, announce"},
		{"lb2 claims", "active"},
		{"alone, directors 1", "active"},
	})
	expect(t, "", effects, []rule{
		{"stranger claims", "standby"},
		{"VIPs failed", "standby"},
	})
	expect(t, "", func(s *situation) any { return s.wireState().Flags }, []rule{
		{"VIPs up", Eligible},
		{"VIPs left", Eligible},
	})
}

// A clone that is switched off may have had the last word.
func TestAnnouncementAfterStranger(t *testing.T) {
	expect(t, "active, stranger claims", func(s *situation) any {
		s.c.actions = nil
		s.turn()
		return number[Announce](s)
	}, []rule{
		{"after 5999", 0},
		{"after 6000", 1},
		{"after 6000, turn, after 60000", 0},
		{"after 5000, stranger claims, after 5999", 0},
		{"after 5000, stranger claims, after 6000", 1},
	})
}

func TestLifetime(t *testing.T) {
	expect(t, "", func(s *situation) any { return s.c.lifetime() }, []rule{
		{"no quorum", "2s"},
		{"alone", "2s"}, // the others may be a majority
		{"alone, no quorum", "1m0s"},
		{"alone, directors 1", "1m0s"},
		{"addresses 1000", "7s"},
		{"addresses 20000", "1m0s"},
	})
	expect(t, "", func(s *situation) any {
		s.renew()
		return number[Hold](s)
	}, []rule{
		{"active, after 499", 0},
		{"active, after 500", 1},
		{"active, after 500, stalled 200", 0},
		{"active, after 1000, stalled 200", 1},
		{"alone, no quorum, active, after 1, lb2 standby", 1},
	})
}

func TestIsolatedHolder(t *testing.T) {
	expect(t, "active, drop isolated, witnesses 1, lb2 silent 180, lb3 silent 180", stateAfterTurn, []rule{
		{"turn, after 159", "active"},
		{"turn, after 160", "standby"},
		{"turn, after 160, reaches 0", "standby"},
		{"turn, after 160, reaches 1", "active"},
		{"reaches 0, turn, after 160", "active"},
		{"no quorum, turn, after 160", "active"},
		{"alone, turn, after 160", "active"},
	})
}

func TestMoveToBetterDirector(t *testing.T) {
	expect(t, "active", afterTurn, []rule{
		{"fault 10, turn, VIPs lost, after 5000, active", "active"},
		{"fault 9, turn, after 5000", "active"},
		{"fault 10, turn, after 4999", "active"},
		{"fault 10, turn, after 5000", "releasing"},
		{"sure fault 9", "active"},
		{"sure fault 10, turn", "releasing, handover 6 lb2"},
		{"sure fault 10, lb3 priority 101, turn", "releasing, handover 6 lb3"},
		{"sure fault 10, not up", "active"},
		{"sure fault 10, turn, lb2 refuses 6, after 999", "active"},
		{"sure fault 10, turn, lb2 refuses 6, after 1000, turn", "releasing, handover 7 lb2"},
	})
	expect(t, "active, witnesses 2, lb2 reaches 2", afterTurn, []rule{
		{"turn, after 5000", "active"},
		{"reaches 0, turn, after 2500", "releasing"},
		{"reaches 0, turn, after 2500, not up", "active"},
		{"reaches 1, turn, after 4999", "active"},
		{"reaches 1, turn, after 5000", "releasing"},
		{"reaches 1, pinned, turn, after 5000", "active"},
		{"reaches 2, pinned, after 4000, reaches 1, turn, after 5000", "releasing"},
		{"reaches 1, witnesses 3, turn, after 5000", "active"},
	})
}

func TestPreemption(t *testing.T) {
	expect(t, "preempt, lb2 holds 5, lb2 priority 99", afterTurn, []rule{
		{"turn, after 999", "standby, request 5 lb2"},
		{"lb2 priority 100", "standby"},
		{"fault 1, lb2 priority 90", "standby"},
		{"fault 1, lb2 priority 89", "standby, request 5 lb2"},
		{"damped", "standby"},
		{"witnesses 1, reaches 0", "standby"},
		{"started 59999", "standby"},
		{"started 59999, synced", "standby, request 5 lb2"},
		{"synced, not synced, after 59999", "standby"},
		{"not synced, after 60000", "standby, request 5 lb2"},
		{"preempt 500, turn, lb2 priority 100, turn, lb2 priority 99, after 500", "standby"},
	})
	expect(t, "active, lb2 priority 101", func(s *situation) any { return s.wanted != nil }, []rule{
		{"lb2 preempts 5", true},
		{"lb2 preempts 4", false},
		{"lb3 preempts 5", false},
		{"pinned, lb2 preempts 5", false},
		{"not up, lb2 preempts 5", false},
		{"lb3 is heir, lb2 preempts 5", false},
		{"lb2 damped, lb2 preempts 5", false},
		{"lb2 fault, lb2 preempts 5", false},
		{"lb2 other group, lb2 preempts 5", false},
	})
}

func TestFailedTrackAgainstWitnesses(t *testing.T) {
	expect(t, "active, lb3 left, witnesses 2", func(s *situation) any {
		s.apply("turn, after 5000")
		return s.state == Releasing || stateAfterTurn(s) == Releasing
	}, []rule{
		{"reaches 2, tracks 20, lb2 reaches 1", true},
		{"reaches 2, tracks 20, lb2 reaches 0", true}, // once, see TestFailedTrackBesideLostWitness
		{"reaches 1, lb2 tracks 20, lb2 reaches 2", false},
		{"reaches 1, lb2 tracks 2, lb2 reaches 2", true},
		{"reaches 0, lb2 tracks 20, lb2 reaches 2", true},
		{"reaches 1, lb2 reaches 2, lb2 left", false},
	})
}
