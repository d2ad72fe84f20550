package core

import (
	"testing"
	"time"
)

func TestVoteAfterRestart(t *testing.T) {
	expect(t, "started 340", effects, []rule{
		{"lb3 asks 6", "standby, grant 6 lb3"},
		{"lb3 voting, lb3 asks 6", "standby, grant 6 lb3"},
		{"lb2 voting, lb3 asks 6", "standby"},
		{"lb2 holds 5, lb3 asks 6", "standby"},
		{"lb2 silent 200, lb3 asks 6", "standby"},
		{"lb2 silent 200, promised 341, lb3 asks 6", "standby"},
		{"lb2 silent 200, promised 340, lb3 asks 6", "standby, grant 6 lb3"},
	})
}

func TestPromise(t *testing.T) {
	expect(t, "", func(s *situation) any { return s.c.Status().Memory.Promise }, []rule{
		{"", "340ms"},
		{"lb2 dead after 3000", "3s"},
		{"started 2999", "0s"},
		{"started 2999, promised 3000", "3s"},
		{"started 3000, promised 3000", "340ms"},
	})
}

func TestListeningAfterRestart(t *testing.T) {
	expect(t, "init, lb2 silent 400, started 840", stateAfterTurn, []rule{
		{"", "init"},
		{"promised 340", "standby"},
		{"promised 341", "init"},
		{"promised 340, alone", "standby"},
		{"promised 340, alone, witnesses 1", "standby"},
		{"promised 340, alone, witnesses 0", "init"},
		{"promised 340, alone, no quorum", "init"},
		{"promised 340, no quorum", "standby"},
		{"promised 340, adopting, no table", "init"},
		{"adopting, fault", "fault"},
		{"adopting, fault, lb3 fault", "init"},
	})
}

func TestWaitAfterRepair(t *testing.T) {
	expect(t, "repaired 200", stateAfterTurn, []rule{
		{"alone", "standby"},
		{"alone, repaired 199", "fault"},
		{"lb2 recovering, lb3 recovering", "standby"},
		{"turn, after 339", "fault"},
		{"turn, after 340", "standby"},
		{"lb2 holds 5, turn, after 4799", "fault"},
		{"lb2 holds 5, turn, after 4800", "standby"},
		{"lb2 sees lb9 5, turn, after 4799", "fault"},
		{"alone, active, VIPs failed, turn, after 4999", "fault"},
	})
}

func TestRepairedPortMayNotForwardYet(t *testing.T) {
	expect(t, pair+"repaired 200", stateAfterTurn, []rule{
		{"lb2 silent 1000", "fault"},
		{"lb2 silent 6000", "standby"},
		{"lb2 recovering", "standby"},
	})
	expect(t, pair+"witnesses 1, repaired 200, lb2 silent 1000", func(s *situation) any {
		s.lastHolder = holder{name: "lb1", gone: SuccessorSilent, heard: s.c.now} // so a claim would ask no witness
		return s.needed()
	}, []rule{{"", "false"}})
}

func TestFlappingDirectorWaitsBesideFailedTrack(t *testing.T) {
	expect(t, pair+"repaired 200, serves:AA, lb2 holds 5, lb2 serves:AA, lb2 tracks 2", stateAfterTurn, []rule{
		{"", "standby"},
		{"damped", "fault"},
	})
}

func TestRankAfterRepair(t *testing.T) {
	expect(t, "no quorum, lb2 priority 101", func(s *situation) any { return s.rank() }, []rule{
		{"repaired 200, lb2 recovering", 1},
		{"repaired 200, lb2 silent 1000", 1},
		{"repaired 200, lb2 fault", 0},
		{"repaired 5000, lb2 recovering", 0},
	})
}

func TestRestartsDoNotSlowDownTakeover(t *testing.T) {
	w := idle(1, plan{n: 2, quorum: Witness, timers: Standard})
	holder := w.active()
	for range 6 {
		holder.kill()
		holder.start()
		w.run(w.now + time.Second)
	}
	holder.off()
	if got, want := w.gap(3*time.Second), ms(285); got > want {
		t.Errorf("no holder for %v, want at most %v", got, want)
	}
}

// The lease of lb1 relies on lb2 alone when lb2 loses lb1, too. This is why a vote can't come sooner, even after a restart.
func TestVoterChangesSides(t *testing.T) {
	for _, holder := range []Timers{Standard, Relaxed} {
		for _, restarts := range []bool{false, true} {
			w := idle(1, plan{n: 3, quorum: Majority, profiles: []Timers{holder, Standard, Standard}})
			w.nodes[0].step(Failover{To: "lb1"})
			w.run(w.now + time.Second)
			w.link(0, 2, true)
			w.run(w.now + 5*time.Second)
			w.link(0, 1, true)
			if restarts {
				w.nodes[1].restart()
			}
			if w.run(w.now + 5*time.Second); w.check.failed != "" {
				t.Errorf("holder with %s, restart %v: %s", profileName(holder), restarts, w.check.failed)
			}
		}
	}
}

// The default profile depends on the release and on the file, so a restart can change it.
func TestRestartWithSlowerProfileMovesNothing(t *testing.T) {
	for _, p := range []plan{{n: 2, quorum: Witness}, {n: 2, quorum: None}, {n: 3, quorum: Majority}} {
		for seed := range uint64(20) {
			p.timers = Standard
			w := idle(seed, p)
			holder := w.active()
			for i := range w.nodes { // the holder is first, last or in between
				n := w.nodes[(i+int(seed))%p.n]
				w.check.touch(w)
				n.kill()
				n.setProfile(Relaxed)
				w.after(w.between(restartTime, ms(250)), n.start)
				w.run(w.now + ms(1450)) // the VIPs of a standard process last for at least 1.5 s
				if !holder.core.groups[0].state.Holds() {
					t.Errorf("%s, seed %d: the VIPs are not adopted in time after the restart of %s", p.quorum, seed, n.name)
				}
				gap := w.gap(7 * time.Second)
				if gap > 0 || w.active() != holder || w.check.failed != "" {
					t.Fatalf("%s, seed %d, restart of %s: no holder for %v, a move: %t; %s",
						p.quorum, seed, n.name, gap, w.active() != holder, w.check.failed)
				}
			}
		}
	}
}
