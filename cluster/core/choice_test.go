package core

import (
	"strconv"
	"testing"
	"time"
)

// These phrases report failed tracks of some weight, as the director does.
func init() {
	report := func(s *situation, director string) {
		a := s.c.abilities[director].Groups["web"]
		a.Degraded, a.Penalty = true, s.n
		Abilities{Director: director, Digest: uint64(s.n), Groups: map[string]Ability{"web": a}}.apply(s.c)
	}
	ownPhrases["tracks"] = func(s *situation) {
		s.c.faults = []Fault{{Name: "process", Text: strconv.Itoa(s.n), Weight: s.n, Sure: true}}
		report(s, "lb1")
	}
	peerPhrases["tracks"] = func(s *situation) {
		s.p.adv.Digest = uint64(s.n)
		s.its().Priority = uint16(max(int(s.its().Priority)-s.n, 1))
		report(s, s.p.name)
	}
	ownPhrases["well"] = func(s *situation) { s.c.faults, s.faults = nil, nil }
	ownPhrases["unchecked"] = func(s *situation) { Unchecked{[]string{"process"}}.apply(s.c) }
	ownPhrases["checked"] = func(s *situation) { Unchecked{}.apply(s.c) }
	peerPhrases["unpins"] = func(s *situation) { s.receive(Message{Kind: KindRequest}) }
}

func TestChoiceYieldsToNewFault(t *testing.T) {
	expect(t, pair+"active, lb2 priority 101", func(s *situation) any {
		s.apply("lb2 preempts 5")
		return stateAfterTurn(s)
	}, []rule{
		{"pinned", "active"},
		{"pinned, tracks 2", "releasing"},
		{"pinned, tracks 2, lb2 damped", "releasing"},
		{"pinned, tracks 2, turn, well", "active"},
		{"tracks 20, pinned", "active"},
		{"tracks 30, pinned, tracks 20", "active"},
		{"tracks 20, pinned, tracks 30", "releasing"},
		{"tracks 20, pinned, fault 2", "releasing"},
		{"tracks 20, pinned, well, fault 2", "releasing"},
		{"tracks 20, pinned, well, turn, tracks 20", "releasing"},
		{"tracks 20, pinned, well, unchecked, turn, tracks 20, checked", "active"},
		{"tracks 20, pinned, well, unchecked, turn, checked, turn, tracks 20", "releasing"},
		{"pinned, unchecked, turn, tracks 20", "releasing"},
		{"pinned, lb2 unpins 5", "releasing"},
		{"pinned, lb2 unpins 4", "active"},
	})
}

func TestTrackThatFailsOnAllDirectors(t *testing.T) {
	expect(t, pair+"preempt, lb2 holds 5, lb2 priority 99, tracks 2", afterTurn, []rule{
		{"lb2 tracks 2", "standby"},
		{"lb2 tracks 4", "standby, request 5 lb2"},
		{"lb2 tracks 4, damped", "standby, request 5 lb2"},
	})
	expect(t, pair+"active", stateAfterTurn, []rule{
		{"tracks 100, lb2 tracks 100", "active"},
		{"tracks 120, lb2 tracks 100", "releasing"},
		{"tracks 254, lb2 tracks 254", "active"},
		{"tracks 508, lb2 tracks 254", "releasing"},
		{"lb2 priority 5, tracks 254", "releasing"},
		{"lb2 priority 5, tracks 100", "active"},
		{"serves:A0, lb2 serves:AA, lb2 priority 50, tracks 2, lb2 tracks 2", "releasing"},
		{"serves:AA, lb2 serves:A0, lb2 priority 150, tracks 2, lb2 tracks 2", "active"},
	})
}

func TestChoiceOverRestart(t *testing.T) {
	for _, c := range []struct {
		name string
		then func(chosen *node)
		want string
	}{
		{"nothing", func(*node) {}, "lb2"},
		{"a track fails", func(n *node) { n.weight = 2; n.health() }, "lb1"},
		{"unpinned there", func(n *node) { n.step(Unpin{}) }, "lb1"},
		{"unpinned on lb1", func(n *node) { n.w.nodes[0].step(Unpin{}) }, "lb1"},
	} {
		for _, p := range []plan{{n: 2, quorum: Witness, preempt: true}, {n: 3, quorum: Majority, preempt: true}} {
			w := justMoved(t, 1, p)
			w.run(w.now + time.Second)
			for _, n := range w.nodes {
				n.kill()
				n.start()
			}
			w.run(w.now + 5*time.Second)
			c.then(w.nodes[1])
			w.run(w.now + 3*time.Second)
			if got := w.holdersFor(time.Second); got != c.want {
				t.Errorf("%d directors, %s: got %s, want %s", p.n, c.name, got, c.want)
			}
		}
	}
}
