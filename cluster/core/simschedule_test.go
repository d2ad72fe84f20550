package core

import (
	"slices"
	"time"
)

// The times of a schedule.
const (
	warmup = 5 * time.Second
	settle = 9 * time.Second
	quiet  = 2 * time.Second // before the end: nobody may change any more
)

// Clients must notice no chore, however these follow each other. They must notice no interruption of a cluster at rest.
var (
	chores        = []string{"failover", "reload", "degraded"}
	interruptions = []string{"clean stop", "restart", "restart of all"}
)

// schedule runs one random history and returns what was violated.
func (w *world) schedule() string {
	k := &w.check
	for _, n := range w.nodes {
		w.at(w.between(0, ms(800)), n.start)
	}
	w.run(ms(3000))
	w.rest()
	k.gentle = w.plan.loss == 0 && w.plan.slow == 0 && !w.plan.replay
	w.returns = true
	last, interrupted := w.now, false
	for i := range 1 + w.rng.IntN(4) {
		f := w.strike()
		harmless := slices.Contains(chores, f.name) && !interrupted
		interrupted = slices.Contains(interruptions, f.name)
		k.gentle = k.gentle && (harmless || interrupted && i == 0)
		last = max(last, w.begin(f))
		w.pause()
	}
	w.run(max(w.now, last+ms(1)))
	w.logf("-- all is well again")
	w.returns = false
	w.heal()
	k.touch(w)
	w.rest()
	k.calm = true
	w.run(w.now + quiet)
	k.calm = false
	k.end(w)
	w.laterFault()
	return k.failed
}

// begin begins a fault, and returns when it ends.
func (w *world) begin(f fault) time.Duration {
	d := w.between(ms(20), 5*time.Second)
	if w.rng.IntN(4) == 0 {
		d = w.between(ms(20), ms(900))
	}
	w.after(0, func() {
		w.check.touch(w)
		end, what := f.begin(w)
		w.logf("-- %s %s, for %s", f.name, what, d.Round(ms(1)))
		w.after(d, func() {
			w.logf("-- %s %s ends", f.name, what)
			w.check.touch(w)
			end()
		})
	})
	w.run(w.now)
	return w.now + d
}

// pause lets time pass until the next fault, which often falls between two steps of a move.
func (w *world) pause() {
	steps := w.acted + 1 + w.rng.IntN(16)
	if w.rng.IntN(2) == 0 {
		w.runUntil(w.now+ms(2500), func() bool { return w.acted >= steps })
	} else {
		w.run(w.now + w.between(ms(50), ms(2500)))
	}
}

// rest starts all directors, and runs until none has anything left to do.
func (w *world) rest() {
	const limit = 40 * time.Second
	busy := func(g *group) bool {
		settled := g.state == Active || g.state == Standby && g.otherHolder != nil
		return !settled || g.wanted != nil || g.operation != nil || g.betterThanHolder.active
	}
	for end := w.now + limit; w.now < end && w.check.failed == ""; w.run(w.now + ms(100)) {
		atRest := w.now > max(w.check.movedAt, w.check.touched)+time.Second+w.plan.timers.Dead
		for _, n := range w.nodes {
			n.powered = true
			n.start()
			atRest = atRest && !n.core.stopRequested && !slices.ContainsFunc(n.core.groups, busy)
		}
		if atRest {
			return
		}
	}
	if w.plan.loss < 0.2 {
		w.check.fail(w, "the cluster has not come to rest for %s", limit)
	}
}

// laterFault fails the lightest track that moves the VIPs of a new cluster. It must move them after any history.
func (w *world) laterFault() {
	holder := w.active()
	if w.check.failed != "" || w.plan.loss > 0 {
		return
	}
	best := 0
	for _, n := range w.nodes {
		if n.core.groups[0].standing().damped {
			return // only abilities, which these schedules lack, outweigh that
		}
		if n != holder {
			best = max(best, w.plan.prio[0][n.i])
		}
	}
	lead := 10
	if w.plan.preempt {
		lead = 1
	}
	w.check.touch(w)
	holder.weight, holder.sure = max(w.plan.prio[0][holder.i]-best+lead, 1), true
	w.logf("-- a track with weight %d fails on %s", holder.weight, holder.name)
	holder.health()
	if !w.runUntil(w.now+sum(w.plan.timers, waitTrack), func() bool { return !holder.live(0) }) {
		w.check.fail(w, "%s keeps g1 with a failed track", holder.name)
	}
}
