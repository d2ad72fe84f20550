package core

import (
	"hash/maphash"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	simNotice = 1500 * time.Millisecond // a director's checks see a change after up to this time
	simWait   = simNotice + time.Second

	simExchange = 250 * time.Millisecond // at most, between two reports
)

// farm adds two virtual services to a world, whose directors judge them and exchange their abilities.
type farm struct {
	w         *world
	dead      [2]bool   // by service: its real servers are
	blind     [][2]bool // by director and service: it can't reach them
	seen      [][2]bool // by director and service: its checks fail
	seenAt    [][2]time.Duration
	withdrawn []bool
	reports   []Abilities
	tracks    bool // the reports have the failed tracks
}

func newFarm(w *world) *farm {
	n := len(w.nodes)
	f := &farm{w: w, blind: make([][2]bool, n), seen: make([][2]bool, n), withdrawn: make([]bool, n), reports: make([]Abilities, n)}
	f.seenAt = make([][2]time.Duration, n)
	for _, n := range w.nodes {
		f.check(n.i)
		f.exchange(n)
	}
	return f
}

func (f *farm) check(i int) {
	for s := range f.dead {
		if fails := f.dead[s] || f.blind[i][s]; fails != f.seen[i][s] {
			f.seen[i][s], f.seenAt[i][s] = fails, f.w.now
		}
	}
	f.w.after(f.w.between(simNotice/2, simNotice), func() { f.check(i) })
}

// misled reports whether only some directors' checks have hit a short change, and differ for about the whole wait.
// To the directors, that is the same as a fault of one of them.
func (f *farm) misled(i int) bool {
	for j := range f.seen {
		for s := range f.dead {
			lasted := f.w.now - max(f.seenAt[i][s], f.seenAt[j][s])
			if f.blind[i][s] == f.blind[j][s] && f.seen[i][s] != f.seen[j][s] && lasted > simWait-2*simExchange {
				return true
			}
		}
	}
	return false
}

var bothServed, digestSeed = abilityOf("AA"), maphash.MakeSeed()

// digestOf covers all that differs between the reports of a farm.
func digestOf(a Ability) uint64 {
	type content struct {
		services [2]Service
		penalty  int
	}
	return maphash.Comparable(digestSeed, content{[2]Service(a.Services), a.Penalty})
}

func (f *farm) exchange(n *node) {
	w := f.w
	w.after(w.between(ms(50), simExchange), func() { f.exchange(n) })
	if !n.runs() {
		return
	}
	if f.misled(n.i) { // until the next reports arrive, a handover may begin
		w.check.misledTo = w.now + 3*simExchange + sum(w.plan.timers, waitSuccessor)
	}
	a := Ability{Services: slices.Clone(bothServed.Services)}
	for s := range a.Services {
		a.Services[s].Wait = simWait
		if f.seen[n.i][s] {
			a.Services[s].Level = ServesNobody
		}
	}
	if f.tracks {
		a.Degraded, a.Penalty = n.weight > 0, n.weight
		a.Faults = map[string]int{"command": n.weight}
	}
	a.Settle(n.core.abilities[n.name].Groups[w.groups[0]], n.kernelNow()-n.base)
	f.reports[n.i] = Abilities{Director: n.name, Digest: digestOf(a), Groups: map[string]Ability{}}
	for g, name := range w.groups {
		f.reports[n.i].Groups[name] = a
		if n.runs() && n.core.groups[g].withdrawn != f.withdrawn[n.i] {
			n.step(Withdrawal{name, f.withdrawn[n.i]})
		}
	}
	for j, r := range f.reports {
		if n.runs() && (j == n.i || !w.cut[n.i][j] && !w.cut[j][n.i]) && r.Digest != n.core.abilities[r.Director].Digest {
			n.step(r)
		}
	}
}

// serves returns the services that a director reaches, as bits.
func (f *farm) serves(i int) (bits int) {
	for s := range f.dead {
		if !f.dead[s] && !f.blind[i][s] {
			bits |= 1 << s
		}
	}
	return bits
}

// checkHolders fails if a group should be on another director.
func (f *farm) checkHolders() {
	w := f.w
	for g, name := range w.groups {
		holder := slices.IndexFunc(w.nodes, func(n *node) bool { return n.live(g) })
		for i, n := range w.nodes {
			if holder < 0 || i == holder || f.withdrawn[i] || n.core.groups[g].flapDamping.suppressed(n.core.now) {
				continue
			}
			pinned := w.nodes[holder].core.groups[g].pinned
			servesAll := f.serves(holder)&^f.serves(i) == 0
			if servesAll && (f.withdrawn[holder] || f.serves(i) != f.serves(holder) && !pinned) {
				w.check.fail(w, "%s holds %s, and %s would do better", w.nodes[holder].name, name, n.name)
			}
		}
	}
}

// abilitySchedule lets real servers flap, which must move nothing. Then directors get lasting faults, beside a passing one.
func abilitySchedule(w *world) string {
	f := newFarm(w)
	for _, n := range w.nodes {
		w.at(w.between(0, ms(800)), n.start)
	}
	w.check.touch(w)
	w.at(warmup, func() { w.check.calm = !w.plan.preempt })
	t := warmup
	for range 4 {
		w.at(t, func() {
			s := w.rng.IntN(2)
			f.dead[s] = !f.dead[s]
			w.logf("-- dead %v", f.dead)
		})
		t += w.between(ms(200), 2*simWait)
	}
	w.at(t, func() { clear(f.dead[:]) })
	t += simWait
	for range 1 + w.rng.IntN(3) {
		w.at(t, func() {
			w.check.calm = false
			w.check.touch(w)
			switch n := w.holder(); w.rng.IntN(4) {
			case 0:
				f.withdrawn[n.i] = !f.withdrawn[n.i]
			case 1:
				end, _ := w.strike().begin(w)
				w.after(w.between(ms(20), 2*time.Second), func() { w.check.touch(w); end(); w.check.touch(w) })
			default:
				f.blind[n.i] = [2]bool{w.rng.IntN(3) > 0, w.rng.IntN(3) > 0}
			}
			w.logf("-- blind %v, withdrawn %v", f.blind, f.withdrawn)
		})
		t += w.between(ms(50), 4*time.Second)
	}
	w.at(t+2*time.Second, func() {
		w.heal()
		for _, n := range w.nodes {
			n.powered = true
			n.start()
		}
		w.check.touch(w)
	})
	end := t + 2*settle + quiet
	w.at(end-quiet, func() { w.check.calm = true })
	w.run(end)
	w.check.end(w)
	if w.check.failed == "" {
		f.checkHolders()
	}
	return w.check.failed
}

// TestAbilitySchedules holds the invariants of TestSchedules, and that each group ends where it is served best, and stays.
func TestAbilitySchedules(t *testing.T) {
	t.Parallel()
	runs := uint64(max(*simRuns/10, 300))
	if !fullSize() {
		runs = 40
	}
	first := simFirst()
	if *simSeed != 0 {
		first, runs = *simSeed, 1
	}
	for seed := first; seed < first+runs; seed++ {
		p := planOf(seed)
		p.timers, p.loss = Standard, min(p.loss, 0.05)
		p.profiles = nil
		w := newWorld(seed, p)
		if *simSeed == seed {
			w.log = &strings.Builder{}
		}
		if failed := abilitySchedule(w); failed != "" {
			t.Errorf("seed %d (%s): %s\n\tgo test ./cluster/core -run TestAbilitySchedules -sim.seed=%[1]d\n%[4]v", seed, p, failed, w.log)
		}
	}
}
