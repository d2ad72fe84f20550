package core

import (
	"strings"
	"testing"
)

func TestRank(t *testing.T) {
	expect(t, "", func(s *situation) any { return s.rank() }, []rule{
		{"", 0},
		{"lb0 standby", 1},
		{"lb0 priority 99", 0},
		{"damped, lb2 no witness", 2},
		{"witnesses 1, reaches 0", 2},
	})
	expect(t, "lb2 priority 101", func(s *situation) any { return s.rank() }, []rule{
		{"", 1},
		{"lb2 fault", 0},
		{"lb2 recovering", 0},
		{"lb2 stopping", 0},
		{"lb2 damped", 0},
		{"lb2 no witness", 0},
		{"lb2 init", 1},
		{"lb2 init, lb3 holds 5", 0},
	})
	expect(t, "lb2 priority 101, candidate", afterTurn, []rule{
		{"after 199", "candidate"},
		{"after 200", "voting"},
		{"forced", "voting"},
		{"adopting", "voting"},
	})
}

func TestWhenToClaim(t *testing.T) {
	expect(t, "", assessment, []rule{
		{"", NoHolder},
		{"directors 6, no interface", NoMajority},
		{"stalled 200, no interface, after 199", Holding},
		{"stalled 200, no interface, after 200", NoHolder},
		{"forced, active, VIPs lost", Holding},
		{"adopting, active, VIPs lost", Holding},
		{"lb2 silent 400, suspect, unanswered 12, active, VIPs lost", WireAsked},
		{"lb2 adopting", Listening},
		{"lb2 adopting, lb2 silent 400", WireAsked},
		{"lb2 silent 400, suspect, stranger answers", UnknownHolder},
		{"lb3 sees lb9 5", HolderActive},
		{"lb3 sees lb9 5, lb3 silent 180", WireAsked},
		{"lb3 sees lb2 seq 100", NoHolder}, // we have the same advert, in which lb2 holds nothing
		{"lb3 sees lb2 seq 101", HolderActive},
		{"lb3 sees lb2 seq 100, lb2 restarted", HolderActive},
	})
	expect(t, "lb2 holds 5, lb2 silent 400, suspect", assessment, []rule{
		{"forced", ByOperator},
		{"no interface", HolderDead},
		{"unanswered 11", WireAsked},
		{"unanswered 12", HolderDead},
		{"unanswered 12, stalled 10", WireAsked},
		{"unanswered 12, active, VIPs lost, suspect", WireAsked},
		{"witnesses 1, reaches 0, unanswered 12, reaches 1", WireAsked},
		{"unanswered 12, candidate, suspect", HolderDead},
		{"eth1 too, lb2 answers", WireAnswers},
		{"eth1 too, unanswered 12", WireAsked},
		{"packet loss, unanswered 47", WireAsked},
		{"packet loss, unanswered 48", HolderDead},
		{"stalled 300", NotYetDead},
		{"lb3 sees lb2 seq 100", PeerHears},
		{"lb3 sees lb9 6", HolderActive},
		{"lb2 answers", WireAnswers},
		{"lb2 answers 20, unanswered 3", HolderDead},
		{"lb2 answers 19, unanswered 3", WireAnswers},
		{"lb2 answers 20, unanswered 3, no quorum", WireAnswers},
		{"lb2 answers 20, unanswered 1, lb2 answers, unanswered 3", WireAnswers},
		{"lb2 answers, no machine found 3, after 2000", HolderUnconfirmed},
		{"after 4000, lb2 answers, unanswered 12, after 339", HeldRemote},
		{"after 4000, lb2 answers, unanswered 12, after 340", HolderDead},
		{"lb2 confirms, unanswered 12", WireAnswers}, // a switch may keep the probes from it
		{"lb2 confirms, unanswered 12, after 2000", HolderDead},
		{"lb2 confirms, lb2 verified, unanswered 12", HolderDead},
		{"lb2 confirms, lb3 verified, unanswered 12", WireAnswers},
		{"lb2 answers, " + strings.Repeat("unanswered 1, lb2 confirms, ", 3) + "unanswered 12", WireAnswers},
		{"lb2 answers, " + strings.Repeat("after 30, lb2 confirms, ", 4) + "unanswered 12", WireAnswers},
		{"lb2 confirms, lb2 answers, unanswered 12", HolderDead},
	})
}

func TestClaimNeedsWitness(t *testing.T) {
	expect(t, "witnesses 1", func(s *situation) any {
		_, ok := s.witnessed()
		return ok
	}, []rule{
		{"lb2 holds 5, lb2 silent 400, suspect, reaches 1", true},
		{"lb2 holds 5, lb2 silent 400, reaches 1, after 1, suspect", false},
		{"lb2 holds 5, lb2 silent 400, reaches 1", false},
		{"lb2 holds 5, lb2 silent 400, reaches 0, suspect", false},
		{"lb2 no witness, lb2 holds 5, lb2 silent 400, reaches 0, suspect", true}, // the witness had failed for both
		{"lb2 no witness, lb2 holds 5, lb2 silent 400, suspect", false},
		{"lb2 silent 400, no quorum", true},
	})
}

func TestWhoseAnswerCounts(t *testing.T) {
	expect(t, "suspect", func(s *situation) any { return s.probe.proofs.neighbor }, []rule{
		{"stranger answers", false},
		{"lb3 answers", false},
		{"lb3 silent 400, stranger answers", true},
		{"lb3 silent 400, own answer", false},
		{"lb2 holds 5, lb2 silent 400, stranger answers", false},
		{"lb2 holds 5, lb3 silent 400, lb3 answers", true},
		{"lb3 sees lb9 5, lb3 standby, stranger answers", true},
	})
}

func TestOnlyASwitchAnswers(t *testing.T) {
	expect(t, "lb2 verified, lb2 holds 5, lb2 silent 180, suspect, lb2 answers", func(s *situation) any { return s.disproved() }, []rule{
		{"after 1819", false},
		{"after 1820", true},
		{"after 1820, lb2 answers, lb3 silent 400, directors 5", true},
		{"after 1820, lb3 silent 400, lb3 answers", false},
		{"after 1820, lb2 unsigned", false},
		{"after 1900, stalled 1", false},
		{"after 1820, witnesses 1, reaches 0", false},
		{"after 1820, witnesses 1, reaches 1", true},
		{"after 1820, unanswered 12, lb2 answers, after 1199", false},
		{"after 1820, lb2 confirms, after 1999", false},
		{"after 1820, no machine found 1", true},
		{"after 1820, VIP pings, after 1499", false},
		{"after 1820, VIP pings, after 1500", true},
		{"after 3820, VIP pings", true}, // its VIPs have expired
	})
	expect(t, "lb2 holds 5, lb2 silent 180, suspect, lb2 answers, after 2000", func(s *situation) any { return s.disproved() }, []rule{
		{"no machine found 2", false},
		{"no machine found 3", true},
		{"no machine found 3, machine found", false},
		{"no machine found 3, VIP pings", false},
	})
	expect(t, "lb2 verified, lb2 silent 400, suspect, lb2 answers", func(s *situation) any { return s.disproved() }, []rule{
		{"after 1999", false},
		{"after 2000", false},
		{"after 2000, no machine found 1", true},
		{"after 4000", true},
		{"after 4000, directors 4", false},
		{"after 60400, lb2 silent 400", false}, // it was last verified a minute before its silence
	})
}

func TestWhenToExamine(t *testing.T) {
	expect(t, "lb2 holds 5, lb2 silent 180, suspect", func(s *situation) any {
		s.turn()
		return number[Examine](s)
	}, []rule{
		{"after 819, lb2 answers", 0},
		{"after 820, lb2 answers", 1},
		{"after 820, lb2 answers, after 1", 0},
		{"after 820, lb2 answers, turn, after 499, lb2 answers", 1},
		{"machine found, after 4999, lb2 answers", 0},
		{"lb2 verified, machine found, after 820, lb2 answers", 1},
	})
}

func TestEndOfListening(t *testing.T) {
	expect(t, "init, started 300", afterTurn, []rule{
		{"", "init"},
		{"promised 340", "candidate"},
		{"lb2 silent 400", "init"},
		{"lb2 sees lb9 5", "standby"},
		{"alone, directors 1", "candidate"},
		{"alone, directors 1, stopping", "init"},
		{"lb2 silent 400, directors 1", "init"},
		{"VIPs left", "init"},
		{"VIPs left, after 40", "candidate"},
		{"VIPs left, no quorum", "candidate"},
		{"VIPs left, no quorum, started 199", "init"},
		{"VIPs left, lb2 holds 5", "standby, drop, yield 0"},
		{"VIPs left, fault, started 3000", "fault, drop, yield 0"},
	})
}

func TestFrequentTakeovers(t *testing.T) {
	expect(t, "lb2 holds 5, lb2 holds 6, lb2 holds 7", func(s *situation) any { return int(s.claimBackoff.factor(s.c.now)) }, []rule{
		{"", 1},
		{"lb3 holds 8", 2},
		{"lb0 holds 7", 2},
		{"active", 2},
		{"lb3 planned, lb3 holds 8", 1},
		{"no quorum, lb2 offers 8", 1},
		{"after 30001, active", 1},
		{"active, after 59999", 2},
		{"active, after 60000", 1},
		{"active, after 120000", 1},
		{"active, active, active", 2},
		{"active, active, active, active", 4},
		{strings.Repeat("active, ", 10), 8},
	})
}

func TestWhatCountsAsFlapping(t *testing.T) {
	expect(t, "", func(s *situation) any { return s.flapDamping.penalty }, []rule{
		{"fault, turn", 0}, // it was never ready
		{"lb2 holds 5, turn, fault, turn", 1000},
		{"voting, fault, turn", 1000},
		{"active, VIPs lost", 1000},
		{"active, no quorum, alone, fault, turn", 1000},
		{"active, no quorum, alone, stopping, turn", 0},
	})
}
