package core

import (
	"cmp"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/seed"
)

// idle is a cluster without faults in which lb1 (or who was first) is active.
func idle(seed uint64, p plan) *world {
	p.delay, p.startHold = max(p.delay, ms(1)), cmp.Or(p.startHold, 3*time.Second)
	if p.quorum == Witness {
		p.witnesses = 1
	}
	p.prio = [][]int{make([]int, p.n)}
	for i := range p.n {
		p.prio[0][i] = 100 + 10*(p.n-i)
	}
	w := newWorld(seed, p)
	for _, n := range w.nodes {
		w.at(w.between(0, ms(200)), n.start)
	}
	w.run(2*p.startHold + time.Second + w.between(0, ms(500)))
	return w
}

func (w *world) active() *node {
	for _, n := range w.nodes {
		if n.live(0) {
			return n
		}
	}
	return nil
}

// gap is how long no kernel answers for the address within d.
func (w *world) gap(d time.Duration) time.Duration {
	gap := time.Duration(0)
	for end := w.now + d; w.now < end && w.check.failed == ""; {
		w.run(w.now + ms(1))
		answers := false
		for _, n := range w.nodes {
			n.expire(0)
			answers = answers || n.powered && n.addrs[0].present
		}
		if !answers {
			gap += ms(1)
		}
	}
	return gap
}

// TestManyDie: although the holder sends many pings to eight dead directors of 17,
// the confirmations of the others count.
func TestManyDie(t *testing.T) {
	w := newWorld(1, plan{n: 17, quorum: Majority, timers: Standard, delay: ms(1), startHold: ms(500), prio: [][]int{make([]int, 17)}})
	w.check.off = true
	for _, n := range w.nodes {
		n.start()
	}
	w.run(3 * time.Second)
	holder, claims := w.active(), w.check.worst.claims
	if holder == nil {
		t.Fatal("no director is active")
	}
	for i := range 8 {
		w.nodes[(holder.i+1+i)%len(w.nodes)].off()
	}
	w.run(w.now + time.Second)
	if w.active() != holder || w.check.worst.claims != claims {
		t.Errorf("%s lost the address: %s", holder.name, holder.core.groups[0].reason)
	}
}

// TestLateVotes: the holder dies, and the messages of one of the two others are late.
func TestLateVotes(t *testing.T) {
	for _, m := range []struct {
		timers Timers
		late   time.Duration
	}{{Standard, ms(100)}, {Standard, ms(150)}, {Fast, ms(60)}, {Fast, ms(110)}} {
		worst := time.Duration(0)
		for s := range 20 {
			w := idle(uint64(s), plan{n: 3, quorum: Majority, timers: m.timers})
			w.active().off()
			w.nodes[2].late = m.late
			died := w.now
			for w.active() == nil && w.now < died+5*time.Second && w.check.failed == "" {
				w.run(w.now + ms(10))
			}
			worst = max(worst, w.now-died)
			w.run(w.now + 5*time.Second)
			if w.check.failed != "" {
				t.Errorf("messages %v late: %s", m.late, w.check.failed)
				break
			}
		}
		t.Logf("messages %v late: an active director after %v at the latest", m.late, worst)
	}
}

// TestFigures holds the figures that the protocol promises: how long nobody
// answers after each single fault, worst of many.
func TestFigures(t *testing.T) {
	seeds := 60
	if !fullSize() {
		seeds = 8
	}
	for _, m := range []struct {
		n     int
		q     Policy
		t     Timers
		death time.Duration
	}{
		{2, None, Standard, ms(285)},
		{2, Witness, Standard, ms(285)},
		{3, Majority, Standard, ms(347)},
		{5, Majority, Standard, ms(347)},
		{2, Witness, Fast, ms(95)},
		{3, Majority, Fast, ms(267)},
	} {
		for _, f := range []struct {
			name  string
			begin func(n *node)
			limit time.Duration
		}{
			{"machine dead", (*node).off, m.death},
			{"process killed", (*node).kill, ms(50)},
			{"process frozen", func(n *node) { n.freeze() }, ms(50)},
			{"SIGTERM", func(n *node) { n.step(Stop{}) }, 0},
			{"failover", func(n *node) { n.step(Failover{ID: 1}) }, 0},
		} {
			worst := time.Duration(0)
			for s := range seed.Series(seeds) {
				w := idle(s, plan{n: m.n, quorum: m.q, timers: m.t})
				n := w.active()
				w.check.touch(w)
				f.begin(n)
				worst = max(worst, w.gap(5*time.Second))
				if now := w.active(); w.check.failed != "" || now == nil || now == n {
					t.Fatalf("%d %s, %s, seed %d: %s, %v", m.n, m.q, f.name, s, w.check.failed, now)
				}
			}
			t.Logf("%d directors, %-8s %3d ms: %-14s no holder for at most %s", m.n, m.q, m.t.Interval.Milliseconds(), f.name, worst)
			if worst > f.limit {
				t.Errorf("%d directors, %s, %s: %s, more than %s", m.n, m.q, f.name, worst, f.limit)
			}
		}
	}
}

// moveTime returns how long it takes after begin until another director has the VIPs, and the former one has not.
func moveTime(w *world, begin func(*node)) time.Duration {
	former, began := w.active(), w.now
	w.check.touch(w)
	begin(former)
	w.runUntil(began+10*time.Second, func() bool { return !former.live(0) && w.active() != nil })
	return w.now - began
}

// A director that gives the VIPs away needs no timer of the profile.
func TestHandoverIsQuickWithEachProfile(t *testing.T) {
	for name, begin := range map[string]func(*node){
		"stop":                            func(n *node) { n.step(Stop{}) },
		"failover":                        func(n *node) { n.step(Failover{ID: 1}) },
		"a process without a weight ends": func(n *node) { n.fault = true; n.health() },
		"a process with a weight ends":    func(n *node) { n.weight, n.sure = 50, true; n.health() },
	} {
		for _, profiles := range [][]Timers{
			{Standard, Standard},
			{Relaxed, Relaxed},
			{Relaxed, Standard},
			{Standard, Relaxed},
			{Relaxed, Relaxed, Relaxed},
			{Standard, Relaxed, Relaxed},
		} {
			for seed := range uint64(5) {
				p := plan{n: len(profiles), quorum: Witness, profiles: profiles, startHold: 6 * time.Second}
				if p.n > 2 {
					p.quorum = Majority
				}
				w := idle(seed, p)
				if got, want := moveTime(w, begin), ms(50); got > want || w.check.failed != "" {
					t.Errorf("%s, %v, seed %d: took %v, want at most %v; %s", name, profiles, seed, got, want, w.check.failed)
				}
			}
		}
	}
}
