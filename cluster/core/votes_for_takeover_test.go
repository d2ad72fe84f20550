package core

import (
	"fmt"
	"strings"
	"testing"
)

func TestMajority(t *testing.T) {
	expect(t, "", func(s *situation) any { return s.c.majority() }, []rule{
		{"alone, directors 1", 1},
		{"alone, directors 2", 2},
		{"directors 3", 2},
		{"directors 4", 3},
		{"directors 5", 3},
		{"directors 6", 4},
		{"lb4 silent 5000", 3}, // more directors than configured
		{"lb4 left", 2},
	})
}

func TestWhoGetsOurVote(t *testing.T) {
	expect(t, "", effects, []rule{
		{"lb3 asks 6", "standby, grant 6 lb3"},
		{"lb3 asks 5", "standby"},
		{"lb3 aborts 6, lb3 asks 6", "standby"},
		{"lb2 sees lb9 6, lb3 asks 6", "standby"},
		{"lb2 holds 6, lb2 left, lb3 asks 6", "standby"},
		{"lb2 holds 4, lb2 left, lb3 asks 5", "standby"},
		{"no quorum, lb2 holds 5, lb2 offers 6, lb2 left, VIPs lost, then, lb3 asks 6", "standby"},
		{"active, lb2 is heir, lb2 took 6, after 340, turn, then, lb3 asks 6", "standby"},
		{"started 2999, lb2 silent 400, lb3 asks 6", "standby"},
		{"lb3 no advert, lb3 asks 6", "standby"},
		{"voting, lb3 asks 7", "voting"},
		{"active, lb3 asks 6", "active"},
		{"active, lb3 is heir, lb3 asks as heir 6", "releasing, grant 6 lb3"},
		{"active, lb3 is heir, lb3 asks 6", "releasing"},
		{"active, lb2 is heir, lb3 asks as heir 6", "releasing"},
		{"lb3 asks as heir 6", "standby, grant 6 lb3"},
	})
	expect(t, "lb2 holds 5", effects, []rule{
		{"lb3 asks 6", "standby"},
		{"lb2 asks 6", "standby, grant 6 lb2"},
		{"lb2 asks as heir 6", "standby, grant 6 lb2"},
		{"lb3 asks as heir 6", "standby"},
		{"lb2 releasing, lb3 asks as heir 6", "standby, grant 6 lb3"},
		{"lb2 silent 339, lb3 asks 6", "standby"},
		{"lb2 silent 340, lb3 asks 6", "standby, grant 6 lb3"},
		{"lb2 restarted, lb2 standby, lb3 asks 6", "standby"},
		{"lb3 holds 6, lb3 asks 7", "standby"},
	})
	expect(t, "lb2 holds 5, lb2 silent 400, suspect", effects, []rule{
		{"lb3 asks 6", "suspect, grant 6 lb3"},
		{"lb2 answers, lb3 asks 6", "suspect"},
		{"lb2 answers, lb2 asks 6", "suspect, grant 6 lb2"},
		{"lb2 answers, lb2 left, lb3 asks 6", "suspect, grant 6 lb3"},
		{"lb2 answers, recovering, lb3 asks 6", "fault, grant 6 lb3"},
		{"lb2 answers, unanswered 12, lb3 asks 6", "suspect, grant 6 lb3"},
		{"lb2 answers, no machine found 3, after 2000, lb3 asks 6", "suspect, grant 6 lb3"},
	})
}

func TestOneVoteAtATime(t *testing.T) {
	expect(t, "lb2 asks 6, then", func(s *situation) any {
		s.considerVote()
		return effects(s)
	}, []rule{
		{"lb3 asks 7", "standby"},
		{"lb2 asks 6", "standby, grant 6 lb2"},
		{"lb2 asks 7", "standby, grant 7 lb2"},
		{"after 339, lb3 asks 7", "standby"},
		{"after 340, lb3 asks 7", "standby, grant 7 lb3"},
		{"after 340, lb3 asks 6", "standby"},
		{"lb2 dead after 700, lb2 asks 6, then, after 699, lb3 asks 7", "standby"},
		{"lb2 aborts 6, lb3 asks 7", "standby, grant 7 lb3"},
		{"lb2 aborts 5, lb3 asks 7", "standby"},
		{"lb3 aborts 6, lb3 asks 7", "standby"},
		{"lb2 restarted, lb2 aborts 6, lb3 asks 7", "standby"},
		{"lb3 asks 7, lb2 aborts 7, lb3 aborts 6, lb2 aborts 6", "standby, grant 7 lb3"},
		{"lb3 asks 7, lb3 aborts 7, lb2 aborts 6", "standby"},
		{"lb3 asks 7, lb3 restarted, lb2 aborts 6", "standby"},
		{"lb3 asks 7, after 101, lb2 aborts 6", "standby"},
	})
}

func TestAskingForVotes(t *testing.T) {
	expect(t, "forced, candidate", afterTurn, []rule{
		{"", "voting"},
		{"started 2999, lb2 silent 400", "candidate"},
		{"started 2999, lb2 silent 400, adopting", "voting"},
		{"started 2999, lb2 silent 400, adopting, promised 3000", "candidate"},
		{"lb2 asks 6, then", "candidate"},
		{"lb2 asks 6, then, after 340, turn", "voting, vote 7"},
		{"lb2 holds 5, lb2 silent 339", "candidate"},
		{"alone, directors 1", "active, hold"},
	})
}

func TestCountingVotes(t *testing.T) {
	expect(t, "voting", afterTurn, []rule{
		{"lb2 grants 6", "active, hold"},
		{"interval 25, after 49", "voting, vote 6"},
		{"lb2 grants 5", "voting, vote 6"},
		{"lb4 grants 6", "voting, vote 6"},
		{"lb4 grants 6, lb4 grants 6", "voting, vote 6"},
		{"lb4 grants 6, lb2 grants 6", "active, hold"},
		{"lb2 grants 6, fault", "fault, abort 6"},
		{"lb2 grants 6, stopping", "standby, abort 6"},
		{"lb2 grants 6, lb3 holds 5", "standby, abort 6"},
		{"lb2 grants 6, lb3 sees lb9 5", "standby, abort 6"},
		{"after 100, lb2 asks 7, turn", "candidate, abort 6, grant 7 lb2"},
		{"after 100, turn, then, voting, after 157", "voting, vote 6"}, // the second vote may take half of a lease
		{"after 100, turn, then, voting, after 158", "candidate, abort 6"},
	})
	expect(t, "lb2 holds 5, lb2 releasing, lb2 offers 6", afterTurn, []rule{
		{"lb2 offers 6", "voting, vote 6"},
		{"lb2 grants 6, turn, VIPs up", "active, hold, took 6 lb2"},
		{"lb2 grants 6, lb2 silent 200", "active, hold"},
		{"lb2 grants 6, lb3 holds 7", "standby, abort 6"},
		{"after 100", "standby, abort 6, refuse 6 lb2"},
	})
}

func TestLease(t *testing.T) {
	expect(t, "active", func(s *situation) any {
		until, n := s.leasedUntil()
		return fmt.Sprint(max(until-s.c.now, 0), " by ", n)
	}, []rule{
		{"", "315ms by 3"},
		{"lb2 silent 100, lb3 silent 400", "215ms by 2"},
		{"lb2 silent 100, lb3 silent 200, lb4 standby", "215ms by 4"},
		{"lb2 silent 100, lb3 left", "315ms by 3"},
		{"lb2 silent 100, lb4 standby, lb4 silent 100, lb3 left", "215ms by 3"},
		{"interval 25, after 1", "320ms by 3"},
		{"dead after 3000", "315ms by 3"}, // the others don't know the new profile yet
		{"dead after 3000, after 1", "2.975s by 3"},
		{"dead after 3000, lb2 silent 400, lb3 silent 400, dead after 340", "315ms by 3"},
		{"unconfirmed", "0s by 1"},
		{"delays", "315ms by 3"}, // the others don't know the longer time yet
		{"delays, after 1", "675ms by 3"},
	})
	expect(t, "voting, lb2 grants 6, turn", func(s *situation) any {
		until, _ := s.leasedUntil()
		return until - s.c.now
	}, []rule{
		{"", "315ms"},
		{"lb2 silent 1, after 100", "315ms"},
		{"lb2 left", "315ms"},
		{"lb2 silent 1, after 100, lb3 left", "315ms"},
	})
}

func TestShortLeaseIsRenewedAfterReloadToSlowerProfile(t *testing.T) {
	expect(t, "active, lb2 silent 158, lb3 silent 158", func(s *situation) any {
		s.c.ping()
		return number[Send](s)
	}, []rule{{"interval 500, dead after 3000", 1}})
}

func TestLeaseNeedsVoteOrConfirmation(t *testing.T) {
	expect(t, "voting, lb2 grants 6, turn", stateAfterTurn, []rule{
		{"", "active"},
		{"directors 4", "standby"}, // lb3 has not voted
	})
}

func TestProbesWithoutMajority(t *testing.T) {
	expect(t, "directors 5, lb2 silent 400, suspect", func(s *situation) any { return s.obstacle() }, []rule{
		{"", true},
		{"lb3 candidate", false},
		{"lb3 voting", false},
		{"lb2 voting", true},
		{"lb3 voting, lb3 other group", true},
		{"lb3 voting, lb3 sees lb9 5", true},
	})
}

// The holder's process dies, and only lb4 reaches a majority. The others vote for it, but not before the VIPs have expired.
func TestVotersWithoutOwnMajority(t *testing.T) {
	for _, commands := range []string{
		"nodes 4, run 4s, kill lb1, run 500ms, cut-messages lb2 lb3",
		"nodes 5, run 4s, off lb5, kill lb1, run 500ms, cut-messages lb2 lb3",
	} {
		var s script
		for command := range strings.SplitSeq(commands+", run 3s", ",") {
			s.do(t, strings.Fields(command))
		}
		if s.w.check.failed != "" || !s.w.nodes[3].live(0) {
			t.Errorf("%s:\n%s", commands, s.told())
		}
	}
}
