package core

import (
	"fmt"
	"testing"
)

func TestAdvertIsCurrent(t *testing.T) {
	expect(t, "", func(s *situation) any { return s.c.isCurrent(s.p) }, []rule{
		{"lb2 silent 179", true},
		{"lb2 silent 180", false},
		{"lb2 left", false},
		{"lb2 advert age 181", false},
		{"lb2 has ours of 341", false},
		{"stalled 200, after 20", false},
		{"stalled 200, after 21", true},
	})
}

func TestOwnStallIsNoSilence(t *testing.T) {
	expect(t, "lb2 silent 2000", func(s *situation) any { return s.c.now - s.p.heard }, []rule{
		{"stalled 600", "1.4s"},
		{"stalled 600, stalled 600", "980ms"}, // three times Dead at most
		{"lb2 silent 100, stalled 600", "0s"},
	})
	expect(t, "lb2 holds 5, lb2 silent 2000", func(s *situation) any { return s.c.now - s.lastHolder.heard }, []rule{
		{"stalled 600", "1.4s"},
		{"stalled 600, stalled 600", "980ms"},
	})
}

func TestOldYieldIsIgnored(t *testing.T) {
	expect(t, "lb2 holds 6", func(s *situation) any { return s.p.holds(s.id) != nil }, []rule{
		{"lb2 yields 5", true},
		{"lb2 yields 6", false},
		{"lb2 other group, lb2 yields 6", false},
	})
}

func TestDeafHolderIsIgnored(t *testing.T) {
	expect(t, "witnesses 1, lb2 deaf", func(s *situation) any {
		s.apply("lb2 pings")
		return len(s.c.pongs) == 0
	}, []rule{
		{"reaches 1, lb2 holds 5", true},
		{"reaches 1", false},
		{"reaches 0, lb2 holds 5", false},
		{"reaches 1, lb2 holds 5, active", false},
	})
}

func TestOwnAdvert(t *testing.T) {
	expect(t, "", func(s *situation) any { return s.wireState().Flags }, []rule{
		{"fault", 0},
		{"stopping", 0},
		{"damped", Eligible | Damped},
		{"no quorum, lb2 holds 5, lb2 offers 6", Eligible | Planned},
	})
	expect(t, "", func(s *situation) any {
		w := s.wireState()
		return fmt.Sprint(w.Term, " ", w.Holder, ":", w.HolderTerm)
	}, []rule{
		{"active, lb2 sees lb9 7", "5 lb1:5"},
		{"lb2 holds 6", "6 lb2:6"},
		{"lb2 holds 6, lb2 standby", "6 :0"},
		{"lb2 holds 6, lb2 restarted, lb2 standby", "6 lb2:6"},
	})
	expect(t, "", func(s *situation) any { return s.wireState().Priority }, []rule{
		{"fault 200", 1},
		{"fault 65536", 0}, // LastResort
	})
	expect(t, "", func(s *situation) any { return s.c.state().Flags }, []rule{
		{"stopping", Leaving},
		{"witnesses 1, alone", 0},
		{"reaches 0, alone", 0},
		{"witnesses 1, reaches 0", WitnessesSilent},
		{"witnesses 1, reaches 0, alone", WitnessesSilent | ReceivesNothing},
	})
	expect(t, "", func(s *situation) any { return s.c.state().Dead }, []rule{
		{"", 340},
		{"delays", 700},
	})
}

func TestIntactDirectors(t *testing.T) {
	expect(t, "", func(s *situation) any { return len(s.intactPeers()) }, []rule{
		{"", 2},
		{"lb2 silent 180", 1},
		{"lb2 other group", 1},
		{"lb2 fault", 1},
		{"lb2 init", 1},
		{"lb2 recovering", 1},
		{"lb2 priority 0", 1},
	})
}

func TestWhichMessagesAreFresh(t *testing.T) {
	// from is an advert of lb2's process with this boot ID. The known process has 1, and the one before it had 9.
	from := func(boot, seq uint64, heard ...Heard) func(*situation) any {
		return func(s *situation) any {
			s.p.old[0] = process{boot: 9, maxSeq: 1000}
			return s.c.fresh(s.p, &Message{Kind: KindAdvert, Boot: boot, Seq: seq, Advert: &Advert{Heard: heard}})
		}
	}
	expect(t, "", from(1, 37), []rule{{"", true}, {"lb2 left", false}})
	expect(t, "", from(1, 36), []rule{{"", false}})
	expect(t, "", from(0, 1), []rule{{"lb2 silent 340", false}})
	expect(t, "", from(2, 1), []rule{{"lb2 silent 339", false}, {"lb2 silent 340", true}})
	expect(t, "", from(9, 1000), []rule{{"lb2 silent 340", false}})
	expect(t, "", from(9, 1001), []rule{{"lb2 silent 339", false}, {"lb2 silent 340", true}})

	// A process counts at once if it has received our last advert, which has the number 2.
	expect(t, "", from(2, 1, Heard{"lb1", 1, 2, 0}), []rule{{"", true}, {"lb2 has ours of 341", false}})
	for _, other := range []Heard{{"lb3", 1, 2, 0}, {"lb1", 7, 2, 0}, {"lb1", 1, 1, 0}, {"lb1", 1, 3, 0}} {
		expect(t, "", from(2, 1, other), []rule{{"", false}})
	}
}

func TestEarlierProcessesStayIgnored(t *testing.T) {
	s := newSituation()
	for i, boot := range []uint64{2, 3, 1, 2} {
		s.apply("lb2 silent 340")
		if got, want := s.c.fresh(s.p, &Message{Boot: boot}), i < 2; got != want {
			t.Errorf("message %d, boot ID %d: fresh is %v", i, boot, got)
		}
	}
}

func TestWhatConfirmsOurAdvert(t *testing.T) {
	for heard, want := range map[Heard]uint64{
		{"lb1", 1, 3, 0}:     3,
		{"lb1", 1, 1, 0}:     2, // older than the last confirmation
		{"lb1", 1, 65535, 0}: 2, // never sent
		{"lb1", 7, 3, 0}:     2, // of our earlier process
	} {
		s := newSituation()
		s.c.sendState(KindAdvert, "")
		s.receive(Message{Kind: KindAdvert, Advert: &Advert{Heard: []Heard{heard}}})
		if s.p.confirm != want {
			t.Errorf("%+v confirms %d, want %d", heard, s.p.confirm, want)
		}
	}
}

func TestOwnNameIsNoPeer(t *testing.T) {
	for boot, warnings := range map[uint64]int{1: 0, 2: 1} {
		s := newSituation()
		for range 2 {
			s.c.receive(&Message{Kind: KindLeave, From: "lb1", Boot: boot})
		}
		if got := number[Note](s); got != warnings || len(s.c.peers) != 2 {
			t.Errorf("boot ID %d: %d warnings, %d peers", boot, got, len(s.c.peers))
		}
	}
}
