package core

import "testing"

func TestWhoCanBeSuccessor(t *testing.T) {
	expect(t, "active", func(s *situation) any {
		s.apply("lb3 is heir")
		return afterTurn(s)
	}, []rule{
		{"", "releasing, handover 6 lb3"},
		{"lb3 fault", "active"},
		{"lb3 recovering", "active"},
		{"lb3 init", "active"},
		{"lb3 stopping", "active"},
	})
}

func TestAnswerToOffer(t *testing.T) {
	expect(t, "no quorum, lb2 holds 5", effects, []rule{
		{"lb2 offers 8, VIPs up", "active, hold, took 8 lb2"},
		{"lb3 sees lb9 7, lb2 offers 6, VIPs up", "active, hold, took 8 lb2"},
		{"lb2 offers 6, then, lb2 offers 6", "active"},
		{"lb2 offers 6, VIPs up, then, lb2 offers 6", "active, took 6 lb2"},
		{"lb2 offers 6, VIPs up, then, lb3 offers 6, VIPs up", "active"},
		{"lb2 offers 6, VIPs lost, lb2 offers 6", "standby, drop, yield 6, refuse 6 lb2"},
		{"lb2 offers 5", "standby"},
		{"lb3 offers 6", "standby"},
		{"lb2 offers lb9 6", "standby"},
		{"stalled 200, lb2 offers 6", "standby"},
		{"fault, lb2 offers 6", "standby, refuse 6 lb2"},
		{"stopping, lb2 offers 6", "standby, refuse 6 lb2"},
		{"init, lb2 offers 6", "init, refuse 6 lb2"},
		{"recovering, lb2 offers 6", "fault, refuse 6 lb2"},
	})
	expect(t, "lb3 asks 6, then, lb2 holds 5", effects, []rule{
		{"lb2 offers 6", "standby, refuse 6 lb2"},
	})
}

func TestEndOfHandover(t *testing.T) {
	expect(t, "active, lb2 is heir", stateAfterTurn, []rule{
		{"lb2 took 6, after 29", "releasing"},
		{"lb2 took 6, after 30", "standby"},
		{"lb2 took 5, after 30", "releasing"},
		{"lb3 took 6, after 30", "releasing"},
		{"lb2 refuses 6, lb2 refuses 6", "active"},
		{"lb2 refuses 5", "releasing"},
		{"lb3 refuses 6", "releasing"},
		{"lb3 holds 5", "releasing"},
		{"lb3 holds 6", "standby"},
		{"lb3 sees lb9 6", "standby"},
		{"unconfirmed", "standby"},
		{"after 799", "releasing"},
		{"after 800", "standby"}, // others may have voted for the successor
		{"after 700, no quorum", "active"},
	})
	expect(t, "no quorum, active", effects, []rule{
		{"fault, turn, after 149, turn", "releasing, handover 6 lb2"},
		{"fault, turn, after 150, turn", "fault, drop, yield 5"},
		{"fault, turn, lb2 holds 6, lb2 not up, turn, then, after 180, lb2 silent 180, turn", "fault, drop, yield 5"},
		{"fault, turn, lb2 refuses 6, turn", "releasing, handover 7 lb3"},
		{"fault, turn, lb2 refuses 6, lb3 refuses 7", "fault, drop, yield 5"},
		{"stopping, turn, lb3 fault, lb2 refuses 6", "standby, drop, yield 5"},
		{"stopping, turn, fault, after 150, turn", "fault, drop, yield 5"},
		{"stopping, turn, after 700, turn", "standby, drop, yield 5"},
		{"failover, turn, lb2 refuses 6", "active, answer false"},
	})
}

func TestOperatorsFailover(t *testing.T) {
	expect(t, "", afterTurn, []rule{
		{"active, lb2 is heir, lb3 is wanted", "releasing, handover 6 lb2"},
		{"active, lb2 is heir, lb2 took 6, failover to lb1, turn, lb2 took 6", "releasing"},
		{"lb2 holds 5, lb2 is wanted", "standby, answer true"},
		{"lb2 holds 5, failover, stopping", "standby, answer false"},
		{"lb2 holds 5, lb3 fault, lb3 is wanted", "standby, answer false"},
		{"lb2 holds 5, lb3 is wanted", "standby, request 5 lb2"},
		{"lb2 holds 5, lb3 is wanted, turn, then, lb4 holds 6, after 100", "standby, answer false"},
		{"lb2 holds 5, lb3 is wanted, after 5000", "standby, answer false"},
	})
	expect(t, "lb2 holds 5, lb2 silent 400", afterTurn, []rule{
		{"failover", "candidate"},
		{"failover to lb1", "candidate"},
		{"failover, fault", "fault, answer false"},
		{"failover, after 5000", "suspect, answer false"},
		{"lb3 is wanted", "suspect, answer false"},
	})
}

func TestFailoverEndsAtOnce(t *testing.T) {
	expect(t, "observes 2500, active, lb3 is wanted, turn", answerText, []rule{
		{"", ""},
		{"lb3 silent 200", ""},
		{"lb3 silent 499", ""},
		{"lb3 silent 500", "no adverts received from lb3"},
		{"lb3 stopping", "lb3 is stopping"},
		{"restarting", "lb1 is restarting, so the VIPs were not moved"},
		{"observed, turn, restarting, lb3 took 6", "lb3 took over"},
		{"observed, turn, lb3 left", "lb3 cannot take over"},
		{"observed, turn, after 800", "lb3 doesn't answer the handover request"},
		{"fault, turn, lb2 took 6, lb2 holds 6, after 30, turn", "lb2 took over instead of lb3"},
	})
	expect(t, "lb2 holds 5", answerText, []rule{
		{"lb3 is wanted, turn, lb3 holds 6, lb3 advert age 181", ""},
		{"lb3 is wanted, turn, lb3 silent 499", ""},
		{"lb3 is wanted, turn, lb3 silent 500", "no adverts received from lb3"},
		{"lb3 is wanted, turn, lb3 left", "no adverts received from lb3"},
		{"lb3 is wanted, turn, lb3 stopping, lb2 releasing", ""},
	})
}

func TestForcedClaimEndsWithItsFailover(t *testing.T) {
	expect(t, "failover, turn, lb2 holds 6, turn", assessment, []rule{{"lb2 silent 200", HolderSilent}})
}

func TestFailoverDuringRestartOfHolder(t *testing.T) {
	expect(t, "no quorum", afterTurn, []rule{
		{"init, adopting, failover, turn, turn, VIPs up, then", "releasing"},
		{"lb2 adopting, failover", "standby"},
		{"lb2 adopting, failover, turn, lb2 holds 6", "standby, request 6 lb2"},
	})
}
