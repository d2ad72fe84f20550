package core

import "testing"

func TestWhichHolderStays(t *testing.T) {
	expect(t, "active", stateAfterTurn, []rule{
		{"lb2 holds 5", "active"},
		{"lb0 holds 5", "standby"},
		{"lb2 holds 5, lb2 priority 101", "standby"},
		{"lb0 holds 5, lb0 priority 99", "active"},
		{"lb2 holds 6, lb2 priority 99", "standby"},
		{"lb2 holds 4, lb2 priority 101", "active"},
		{"lb2 holds 6, lb2 no witness", "active"},
		{"lb2 holds 4, witnesses 1, reaches 0", "standby"},
		{"lb2 holds 6, lb2 fault, witnesses 1, reaches 0", "active"},
		{"lb2 holds 4, lb2 no witness, fault", "standby"},
		{"lb2 holds 6, lb2 fault, lb2 stopping", "standby"}, // a stop is no fault
		{"lb2 holds 4, lb3 holds 6", "standby"},
		{"lb2 holds 6, lb3 holds 4", "standby"},
		{"lb2 sees lb9 4", "active"},
		{"lb2 sees lb9 5", "standby"},
		{"lb2 sees lb9 5, no quorum, unconfirmed", "active"},
		{"lb2 sees lb9 6, no quorum, unconfirmed", "standby"},
	})
}

func TestWinnerOfConflict(t *testing.T) {
	expect(t, "active", func(s *situation) any {
		s.turn()
		return s.term
	}, []rule{
		{"lb2 holds 6, lb2 fault", 7},
		{"lb2 holds 5, turn, after 100", 5},
		{"no quorum, lb2 holds 5, turn, after 99", 5},
		{"no quorum, lb2 holds 5, turn, after 100", 6},
	})
	expect(t, "active, lb2 holds 4", afterTurn, []rule{
		{"turn", "active, announce"},
		{"lb2 releasing", "active"},
		{"stalled 200", "active"},
	})
	expect(t, "no quorum, lb2 holds 5, lb2 offers 6, then", afterTurn, []rule{
		{"after 179", "active"},
		{"after 180", "active, announce"},
		{"lb3 holds 5, lb3 priority 101", "active, announce"},
		{"lb2 holds 6, lb2 priority 101", "standby, yield 6, drop"},
		{"lb2 releasing, after 180, witnesses 1, reaches 0", "active"},
	})
}

func TestNeighborsAreToldAfterDoubleHolding(t *testing.T) {
	expect(t, "no quorum, lb2 holds 5, lb2 releasing, lb2 offers 6, VIPs up, turn, then", afterTurn, []rule{
		{"lb2 silent 1, after 1999", "active"},
		{"lb2 silent 1, after 2000", "active, announce"},
		{"after 30, lb2 yields 5, turn, after 2000", "active"},
		{"after 400, lb2 yields 5", "active, announce"},
	})
	expect(t, "no quorum, active, after 400", afterTurn, []rule{
		{"lb2 yields 4", "active, announce"}, // its adverts as a holder never arrived
		{"stalled 200, lb2 yields 4", "active"},
		{"stalled 200, lb2 yields 4, turn, after 200", "active, announce"},
		{"lb2 is heir, after 700, turn", "active, announce"},
	})
}
