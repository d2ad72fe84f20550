package core

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// abilityOf has one letter for each of the services a, b, …: A all, N neighbors, F fallback, 0 nobody, M nobody by an
// operator's choice, ? unknown, and - for none. Lower case, and o for 0, have not settled. ! marks a failed move, and ~ a failed track.
// T is untried. U, G and Y serve all: without clients, as a gateway, and with one more real server in the file. X is Y with one down.
func abilityOf(letters string) (a Ability) {
	letters, failed := strings.CutSuffix(letters, "!")
	letters, a.Degraded = strings.CutSuffix(letters, "~")
	if failed {
		a.Failed = "clients failed"
	}
	levels := map[string]Level{"A": ServesAll, "N": ServesNeighbors, "F": ServesFallback, "0": ServesNobody, "O": ServesNobody, "M": ServesNobody}
	levels["U"], levels["G"], levels["X"], levels["Y"] = ServesAll, ServesAll, ServesAll, ServesAll
	for i, letter := range strings.Split(letters, "") {
		if name, upper := string(rune('a'+i)), strings.ToUpper(letter); letter != "-" {
			a.Services = append(a.Services, Service{
				Key: name, Name: name, Level: levels[upper], Chosen: upper == "M", Settled: letter == upper,
				Untried: upper == "T", Unused: upper == "U", Gateway: upper == "G", Reals: strings.Count("XY", upper), SomeDown: upper == "X",
			})
		}
	}
	return a
}

func TestCompare(t *testing.T) {
	for _, c := range []struct{ holder, other, want string }{
		{"AA", "AA", ""},
		{"AA", "A0", "lost b"},
		{"AA", "Ao", "lost b?"},
		{"Aa", "A0", "lost b?"},
		{"AA", "AM", "lost b"},
		{"AA", "AF", "lost b"},
		{"AA", "AN", "lost b"},
		{"AA", "A-", "lost b"},
		{"AF", "A0", "lost b"},
		{"A0", "A0", ""},
		{"A0", "A-", ""},
		{"A0", "AA", "gained b"},
		{"AF", "AA", "gained b"},
		{"Ao", "AA", "gained b?"},
		{"A0", "Aa", "gained b?, unsettled"},
		{"A0", "0A", "lost a, gained b"},
		{"AN", "AA", ""},
		{"A-", "AA", ""},
		{"AM", "AA", "chosen"},
		{"AM", "AM", ""},
		{"A0", "AX", "chosen"},
		{"A0", "AY", "gained b"},
		{"AA", "AT", ""},
		{"A0", "AT", ""},
		{"AU", "A-", ""},
		{"AU", "A0", "lost b"},
		{"AA", "A?", "doubt"},
		{"A0", "A?", ""},
		{"A?", "A?", ""},
		{"A?", "AA", ""},
		{"A?", "A0", "doubt"},
		{"AA", "", "doubt"},
		{"", "00", ""},
	} {
		result := abilityOf(c.holder).Compare(abilityOf(c.other))
		var got []string
		for what, list := range [][]Service{result.Lost, result.Gained} {
			for _, s := range list {
				got = append(got, []string{"lost ", "gained "}[what]+s.Name+map[bool]string{false: "?"}[s.Settled])
			}
		}
		for i, is := range []bool{result.Doubt, result.Unsettled, result.Chosen} {
			if is {
				got = append(got, []string{"doubt", "unsettled", "chosen"}[i])
			}
		}
		if text := strings.Join(got, ", "); text != c.want {
			t.Errorf("from %q to %q: %q, want %q", c.holder, c.other, text, c.want)
		}
	}
}

func TestSettle(t *testing.T) {
	var before Ability
	for _, step := range []struct {
		at      time.Duration
		letters string
		want    string // whether each has settled, and when to look again
	}{
		{0, "AA", "false false 5s"},
		{4, "AA", "false false 5s"},
		{5, "AA", "true true 0s"},
		{6, "A0", "true false 11s"},
		{8, "00", "false false 11s"},
		{11, "00", "false true 13s"},
		{12, "0M", "false false 13s"},
	} {
		a := abilityOf(step.letters)
		a.Services[0].Wait, a.Services[1].Wait = 5*time.Second, 5*time.Second
		next := a.Settle(before, step.at*time.Second)
		if got := fmt.Sprint(a.Services[0].Settled, a.Services[1].Settled, next); got != step.want {
			t.Errorf("%s after %d s: %s, want %s", step.letters, step.at, got, step.want)
		}
		before = a
	}
}

// serving adds phrases such as "serves A0" and "lb2 serves AA".
func init() {
	for i, letters := range []string{"AA", "A0", "0A", "00", "Ao", "Aa", "A?", "AM", "M0", "AA!", "AA~", "A0~", "0?", "TT", "AG", "0G"} {
		report := func(s *situation, director string) {
			Abilities{Director: director, Digest: uint64(i + 1), Groups: map[string]Ability{"web": abilityOf(letters)}}.apply(s.c)
		}
		ownPhrases["serves:"+letters] = func(s *situation) { report(s, "lb1") }
		peerPhrases["serves:"+letters] = func(s *situation) { s.p.adv.Digest = uint64(i + 1); report(s, s.p.name) }
	}
	ownPhrases["withdrawn"] = func(s *situation) { Withdrawal{"web", true}.apply(s.c) }
	ownPhrases["observes"] = func(s *situation) { s.c.cfg.ObserveTimeout = ms(s.n) }
	ownPhrases["observed"] = func(s *situation) { Observed{"web"}.apply(s.c) }
	ownPhrases["force"] = func(s *situation) { s.c.failover(Failover{Force: true}) }
	ownPhrases["undo"] = func(s *situation) { s.c.failover(Failover{To: "lb1", From: "lb2", Force: true, Undo: true}) }
	ownPhrases["redo"] = func(s *situation) { s.c.failover(Failover{To: "lb2", From: "lb1", Force: true, Undo: true}) }
	ownPhrases["fewer reals"] = func(s *situation) { s.c.faults = []Fault{{Name: "fewer_reals", Weight: 50, Relative: true}} }
	ownPhrases["gave way"] = func(s *situation) { s.gaveWay = true }
	peerPhrases["has news"] = func(s *situation) { s.p.adv.Digest += 100; clear(s.c.comparisons) }
	peerPhrases["lacking"] = func(s *situation) { s.its().Flags |= Lacking }
	peerPhrases["withdrawn"] = func(s *situation) { s.its().Flags |= Withdrawn | Damped; s.its().Priority = 0 }
	peerPhrases["gave it"] = func(s *situation) { s.from = s.p.name }
	peerPhrases["insists"] = func(s *situation) { s.receive(Message{Kind: KindHandover, Node: "lb1", Operator: true}) }
	peerPhrases["forces"] = func(s *situation) { s.receive(Message{Kind: KindHandover, Node: "lb1", Operator: true, Force: true}) }
}

const (
	pair   = "no quorum, lb3 left, "
	toLb2  = "releasing, handover 6 lb2"
	toLb3  = "releasing, handover 6 lb3"
	denied = "active, answer false"
)

func afterTwoTurns(s *situation) any {
	s.turn()
	if s.state != Releasing {
		s.turn()
	} else {
		s.release()
	}
	return effects(s)
}

func TestGivingWay(t *testing.T) {
	expect(t, pair+"active", afterTwoTurns, []rule{
		{"serves:00, lb2 serves:AA", toLb2},
		{"serves:A0, lb2 serves:AA", toLb2},
		{"serves:00, lb2 serves:0A", toLb2},
		{"serves:00, lb2 serves:A?", toLb2},
		{"serves:00, lb2 serves:00", "active"},
		{"serves:A0, lb2 serves:0A", "active"},
		{"serves:0A, lb2 serves:A?", "active"},
		{"serves:Ao, lb2 serves:AA", "active"},
		{"serves:A0, lb2 serves:Aa", "active"},
		{"serves:AM, lb2 serves:AA", "active"},
		{"serves:M0, lb2 serves:AA", "active"},
		{"serves:A0, lb2 serves:AA!", "active"},
		{"serves:00, lb2 serves:AA!", toLb2},
		{"serves:0?, lb2 serves:AA!", "active"},
		{"serves:A0, lb2 serves:AA~", "active"},
		{"serves:00, lb2 serves:AA~", toLb2},
		{"serves:A0~, lb2 serves:AA~", toLb2},
		{"serves:A0~, lb2 serves:AA~, lb2 priority 50", "active"},
		{"serves:00, lb2 serves:TT", "active"},
		{"serves:A0, lb2 serves:AA, witnesses 2, reaches 2, lb2 reaches 1", "active"},
		{"serves:00, lb2 serves:AA, lb2 priority 0", "active"},
		{"serves:00", "active"},
		{"serves:00, lb2 serves:AA, lb2 has news", "active"},
		{"serves:A0, lb2 serves:AA, lb2 damped", "active"},
		{"serves:00, lb2 serves:AA, lb2 damped", toLb2},
		{"serves:00, lb2 serves:AA, lb2 no witness", "active"},
		{"serves:00, lb2 serves:AA, lb2 no witness, witnesses 1, reaches 0", toLb2},
		{"serves:00, lb2 serves:AA, lb2 withdrawn", "active"},
		{"serves:00, lb2 serves:AA, lb2 fault", "active"},
		{"serves:00, lb2 serves:AA, not up", "active"},
		{"serves:00, lb2 serves:AA, lb2 priority 1", toLb2},
		{"serves:00, lb2 serves:AA, lb2 gave it, pinned", "active"},
		{"serves:A0, lb2 serves:AA, lb2 gave it, pinned, serves:00", toLb2},
		{"serves:A0, lb2 serves:AA, lb2 gave it, pinned, serves:AA, serves:A0", toLb2},
		{"serves:A0, lb2 serves:AA, lb2 gave it, pinned, serves:Aa, serves:A0", "active"},
		{"serves:00, lb2 serves:AA, turn, lb2 refuses 6, after 4999", "active"},
		{"observes 2000, serves:A0, lb2 serves:AA, turn, observed", toLb2},
		{"observes 2000, serves:A0, lb2 serves:AA, turn, serves:Aa, observed", "active"},
	})
	expect(t, "no quorum, active, serves:00", afterTwoTurns, []rule{
		{"lb2 serves:00, lb3 serves:AA", toLb3},
		{"observes 2000, lb2 serves:AA, lb3 serves:00, lb3 is wanted, turn, observed", toLb3},
	})
}

func TestPlannedMoveNeedsAServingSuccessor(t *testing.T) {
	expect(t, pair+"active, serves:AA", afterTwoTurns, []rule{
		{"lb2 serves:AA, failover", toLb2},
		{"lb2 serves:A0, failover", denied},
		{"lb2 serves:Ao, failover", denied},
		{"lb2 serves:A0, lb2 is wanted", denied},
		{"lb2 serves:A0, force", toLb2},
		{"lb2 serves:A?, failover", toLb2},
		{"lb2 serves:AA!, failover", toLb2},
		{"failover", toLb2},
		{"serves:A0, lb2 serves:A0, failover", toLb2},
		{"lb2 withdrawn, failover", denied},
		{"lb2 withdrawn, force", denied},
		{"lb2 serves:00, stopping", toLb2},
		{"lb2 withdrawn, stopping", toLb2},
		{"lb2 serves:00, fault", toLb2},
		{"lb2 serves:AA, sure fault 50", toLb2},
		{"lb2 serves:A0, sure fault 50", toLb2},
		{"lb2 serves:00, sure fault 50", "active"},
		{"lb2 serves:AA, fault 50, turn, after 5000", toLb2},
		{"lb2 serves:A0, fault 50, turn, after 5000", toLb2},
		{"lb2 serves:TT, fault 50, turn, after 5000", toLb2},
		{"lb2 serves:00, fault 50, turn, after 5000", "active"},
		{"serves:00, lb2 serves:00, fault 50, turn, after 5000", toLb2},
		{"serves:AG, lb2 serves:0G, fault 50, turn, after 5000", "active"},
		{"lb2 serves:AA, fewer reals, turn, after 5000", toLb2},
		{"lb2 serves:A0, fewer reals, turn, after 5000", "active"},
		{"lb2 serves:A0, fault 65536, turn, after 5000", toLb2},
		{"lb2 serves:A0, fault 2, failover", denied},
		{"lb2 serves:TT, failover", toLb2},
		{"lb2 serves:A0, withdrawn, failover", denied},
		{"lb2 serves:A0, witnesses 2, reaches 1, lb2 reaches 2, turn, after 5000", toLb2},
		{"lb2 serves:00, witnesses 2, reaches 1, lb2 reaches 2, turn, after 5000", "active"},
		{"lb2 serves:A0, witnesses 1, reaches 0, lb2 no witness, failover", denied},
		{"lb2 priority 150, lb2 serves:AA, lb2 preempts 5", toLb2},
		{"lb2 priority 150, lb2 serves:A0, lb2 preempts 5", "active"},
		{"observes 2000, lb2 serves:AA, failover, turn, lb2 serves:A0, observed", denied},
	})
	expect(t, "no quorum, active, serves:AA, lb2 priority 150", afterTwoTurns, []rule{
		{"lb2 serves:A0, lb3 serves:AA, failover", toLb3},
		{"lb2 serves:A0, lb3 serves:0A, failover", denied},
		{"lb2 withdrawn, failover", toLb3},
		{"lb2 lacking, stopping", toLb3},
	})
	expect(t, pair+"lb2 holds 5, lb2 serves:AA", afterTurn, []rule{
		{"serves:AA, failover", "standby, request 5 lb2"},
		{"serves:A0, failover", "standby, answer false"},
		{"serves:A0, force", "standby, request 5 lb2"},
		{"serves:A0, sure fault 50, failover", "standby, answer false"},
		{"serves:A0, lb2 no witness, failover", "standby, answer false"},
		{"serves:00, lb2 no witness, failover", "standby, answer false"},
		{"withdrawn, failover to lb1", "standby, answer false"},
		{"withdrawn, undo", "standby, request 5 lb2"},
		{"lb2 standby, undo", "candidate, answer true"},
	})
}

func TestRepeatedMoveKeepsItsReason(t *testing.T) {
	pins := func(s *situation) any { afterTwoTurns(s); return s.handover.operator }
	expect(t, pair+"active", pins, []rule{
		{"failover, turn, turn, lb2 refuses 6, redo", true},
		{"lb2 priority 150, lb2 preempts 5, turn, lb2 refuses 6, redo", false},
	})
}

func TestPreemptNeedsToServe(t *testing.T) {
	const asks = "standby, request 5 lb2"
	expect(t, pair+"preempt 0, synced, lb2 holds 5, lb2 priority 50", afterTurn, []rule{
		{"serves:AA, lb2 serves:AA", asks},
		{"serves:Aa, lb2 serves:AA", asks},
		{"serves:A0, lb2 serves:A0", asks},
		{"serves:00", asks},
		{"serves:A0, lb2 serves:AA", "standby"},
		{"serves:A?, lb2 serves:AA", "standby"},
		{"serves:AA!, lb2 serves:AA", "standby"},
		{"serves:AA, lb2 serves:AA, lb2 has news", "standby"},
		{"serves:AA!, lb2 serves:AA~, lb2 has news", asks},
		{"serves:AA~, lb2 serves:AA~, lb2 has news", "standby"},
		{"serves:A0, lb2 serves:AA~", asks},
		{"serves:00, lb2 serves:AA~", "standby"},
		{"serves:TT, lb2 serves:AA", asks},
		{"gave way, serves:Aa, lb2 serves:AA", "standby"},
		{"gave way, serves:AA, lb2 serves:AA", asks},
		{"withdrawn, serves:AA, lb2 serves:AA", "standby"},
	})
	expect(t, pair+"synced, lb2 holds 5, lb2 serves:AA, lb2 withdrawn", afterTurn, []rule{
		{"serves:AA", asks},
		{"serves:AA, preempt 30000", asks},
		{"serves:A0", "standby"},
		{"serves:AA, not synced", "standby"},
		{"serves:AA, withdrawn", "standby"},
	})
}

func TestWithdrawnDirector(t *testing.T) {
	expect(t, pair+"withdrawn, lb2 holds 5", effects, []rule{
		{"lb2 offers 6", "active, hold"},
		{"lb2 insists 6", "standby, refuse 6 lb2"},
		{"lb2 forces 6", "active, hold"},
	})
	expect(t, pair+"active, withdrawn, turn", afterTwoTurns, []rule{
		{"lb2 serves:AA, after 5000", "active"},
		{"lb2 serves:AA, lb2 preempts 5", toLb2},
		{"serves:AA, lb2 serves:A0, lb2 preempts 5", "active"},
		{"serves:AA, lb2 serves:A0, fault 50, lb2 preempts 5", toLb2},
	})
	expect(t, pair+"active, lb2 gave it, pinned", func(s *situation) any { s.turn(); return s.pinned }, []rule{
		{"", true},
		{"lb2 withdrawn", false},
		{"withdrawn", false},
	})
}

func TestRankByAbility(t *testing.T) {
	expect(t, "lb2 priority 50, lb3 priority 50, lb2 serves:AA, lb3 serves:AA", func(s *situation) any { return s.rank() }, []rule{
		{"serves:AA", 0},
		{"serves:A0", 2},
		{"serves:AA!", 2},
		{"serves:A?", 0},
		{"serves:A0, lb2 lacking", 1},
		{"serves:A0, lb2 serves:A0, lb3 withdrawn", 0},
		{"serves:A0, lb3 serves:A0, lb2 holds 5", 0},
		{"serves:AA, withdrawn, lb2 lacking, lb3 damped", 2},
	})
}

func TestObservation(t *testing.T) {
	observations := func(s *situation) any {
		s.turn()
		return fmt.Sprint(s.state, " ", number[Observe](s))
	}
	expect(t, pair+"observes 2000, active", observations, []rule{
		{"failover", "active 1"},
		{"failover, turn, observed", "releasing 1"},
		{"failover, turn, after 1999", "active 1"},
		{"failover, turn, after 2000", "releasing 1"},
		{"failover, turn, stopping", "releasing 1"},
		{"failover, turn, fault", "releasing 1"},
		{"force", "releasing 0"},
		{"stopping", "releasing 0"},
		{"lb2 priority 150, lb2 preempts 5", "active 1"},
		{"fault 2, lb2 preempts 5", "releasing 0"},
		{"withdrawn, lb2 preempts 5", "active 1"},
	})
	expect(t, pair+"observes 2000, active", number[Moved], []rule{
		{"failover, turn, observed, turn", 0},
		{"failover, turn, observed, turn, lb2 took 6", 1},
		{"force, turn, lb2 took 6", 0},
		{"failover, turn, stopping, turn, lb2 took 6", 0},
	})
}
