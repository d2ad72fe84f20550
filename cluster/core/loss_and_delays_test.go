package core

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/seed"
)

// noticed reports whether the director that decides about a takeover uses the longer times.
func (w *world) noticed() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.core.delays.on && n == w.active() || n.core.loss.on && n != w.active() })
}

var shippedPlans = []struct {
	plan
	slow time.Duration // the longest outage with the longer times
}{
	{plan{n: 2, quorum: Witness, timers: Standard}, ms(430)},
	{plan{n: 2, quorum: Witness, timers: Fast}, ms(155)},
	{plan{n: 3, quorum: Majority, timers: Standard}, ms(710)},
	{plan{n: 3, quorum: Majority, timers: Fast}, ms(710)},
}

// TestStrainIsNoticed: the longer times begin soon and last as long as the strain.
func TestStrainIsNoticed(t *testing.T) {
	for _, p := range shippedPlans {
		w := strained(1, p.plan, busy(shortTimes))
		began := w.now
		for !w.noticed() && w.now < began+time.Minute {
			w.run(w.now + ms(100))
		}
		t.Logf("%v: noticed after %v", p.plan, w.now-began)
		for holder := w.active(); w.now < began+symptomMemory+2*time.Minute; w.run(w.now + time.Second) {
			if w.margin(holder) == moved || !holder.frozen && !w.noticed() {
				t.Fatalf("%v after %v: the address moved, or the times are short", p.plan, w.now-began)
			}
		}
	}
}

// TestLongerTimesEnd: a cluster returns to the times of its profile when all is well again.
func TestLongerTimesEnd(t *testing.T) {
	for _, p := range shippedPlans {
		w := idle(1, p.plan)
		w.check.off = true
		w.plan.loss = .1
		for range 5 {
			thaw := w.active().freeze()
			w.run(w.now + ms(170))
			thaw()
			w.run(w.now + 2*time.Second)
		}
		during := w.noticed()
		w.plan.loss = 0
		w.run(w.now + symptomMemory + time.Second)
		if !during || w.noticed() {
			t.Errorf("%v: longer times during the strain: %t, after it: %t", p.plan, during, w.noticed())
		}
	}
}

// TestFailoverWithLongerTimes keeps the figures in docs/inside/election.md true.
func TestFailoverWithLongerTimes(t *testing.T) {
	for _, p := range shippedPlans {
		for seed := range seed.Series(10) {
			w := idle(seed, p.plan)
			w.pinSymptoms(longTimes)
			w.run(w.now + time.Second)
			w.active().off()
			if gap := w.gap(2 * time.Second); gap > p.slow || w.check.failed != "" {
				t.Errorf("%v, seed %d: no holder for %v. %s", p.plan, seed, gap, w.check.failed)
			}
		}
	}
}

// TestLongerLeaseIsSafe: the holder is cut off at any moment around the change of its
// times. It must drop the address before the others elect a new one.
func TestLongerLeaseIsSafe(t *testing.T) {
	for _, change := range [][2]times{{shortTimes, longTimes}, {longTimes, shortTimes}} {
		for after := time.Duration(0); after < ms(250); after += ms(10) {
			w := idle(1, plan{n: 3, quorum: Majority, timers: Standard})
			holder := w.active()
			w.pinSymptoms(change[0])
			w.run(w.now + time.Second)
			w.pinSymptoms(change[1])
			w.run(w.now + after)
			w.split(func(i int) bool { return i == holder.i }, false)
			w.run(w.now + 2*time.Second)
			if w.check.failed != "" || w.active() == holder || w.active() == nil {
				t.Errorf("longer times %t, cut %v later: no safe takeover. %s", change[1] == longTimes, after, w.check.failed)
			}
		}
	}
}

func TestDetectLoss(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(r *rig, a *actor)
		want    bool
	}{
		"a message is lost": {func(_ *rig, a *actor) { a.seq++ }, true},
		"two messages change places": {func(_ *rig, a *actor) {
			a.seq++
			a.says()
			a.seq -= 2
			a.says()
			a.seq++
		}, false},
		"the cable is cut": {func(r *rig, a *actor) {
			a.silent = true
			r.run(time.Second, a)
			a.says() // waited in the kernel
			a.silent, a.seq = false, a.seq+10
		}, false},
	} {
		r := newRig(t, Config{Directors: 2})
		holder := r.peer("lb2").holds(1)
		for range 5 {
			r.run(time.Second)
			c.happens(r, holder)
		}
		if r.c.loss.on != c.want {
			t.Errorf("%s, five times: packet loss is %t", name, r.c.loss.on)
		}
	}
}

// TestPartialAnswers: the holder is silent, and only some VIPs of its group answer.
func TestPartialAnswers(t *testing.T) {
	for _, c := range []struct {
		lost    uint64 // of the holder's messages, again and again
		silence time.Duration
		want    State
	}{{0, ms(1400), Suspect}, {0, ms(3000), Active}, {1, ms(3000), Suspect}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			r := newRig(t, Config{Directors: 2})
			holder := r.peer("lb2").holds(1)
			for range 5 {
				r.run(time.Second)
				holder.seq += c.lost
			}
			holder.silent = true
			for range c.silence / ms(20) {
				r.run(ms(20))
				r.step(Answered{"web", "eth0", holder.mac(), true})
			}
			if r.state() != c.want {
				t.Errorf("state %s, want %s", r.state(), c.want)
			}
		})
	}
}
