package core

import (
	"slices"
	"time"
)

// A switch with ARP inspection shuts a port that sends 15 ARP packets in a second, and each probe that the holder's
// kernel answers counts on its port, too. So probes are frequent only if a takeover is near. Otherwise the groups take
// turns: one of them is probed until it answers. Holder queries are no ARP, and have a pace of their own.
const (
	turnEvery = time.Second
	turnSoon  = 300 * time.Millisecond // right after the holder's process has become silent: its machine may follow
	// absentAfter is for how long the holder's process may give no sign, as in a restart, before its VIPs are probed
	// all the time. That leaves time for many probes before they expire.
	absentAfter = time.Second
)

// probeTurn is the last turn that a group was given.
type probeTurn struct {
	group *group // nil once it has ended early
	next  time.Duration
}

// beginAsking starts probing the network. askWitnesses does the same for the witnesses.
func (g *group) beginAsking() {
	c := g.c
	g.suspectAt = c.now
	g.phases.Suspected = c.now
	g.silent = c.noWitness() && g.lastHolder.witnessesSilent && g.lastHolder.gone == ""
	first := !slices.ContainsFunc(c.groups, func(o *group) bool { return o.probe.on && o.lastHolder.name == g.lastHolder.name })
	g.probe.begin()
	if first {
		c.giveTurn(g)
	}
}

func (c *Core) giveTurn(g *group) {
	c.turn = probeTurn{g, c.now + turnEvery}
	if h := &g.lastHolder; h.silent() && g.probe.proofs.confirmedAt == 0 && c.now < h.heard+absentAfter {
		c.turn.next = c.now + turnSoon
	}
	g.probe.open(c.now)
}

// paceProbes decides for all groups which probes and holder queries are sent.
func (c *Core) paceProbes() {
	probing := slices.DeleteFunc(slices.Clone(c.groups), func(g *group) bool { return !g.probe.on })
	if g := c.turn.group; slices.Contains(probing, g) && g.probe.missed(quietAfterMany) {
		c.turn.group = nil
		for _, o := range probing { // the whole machine may be gone
			o.probe.open(c.now)
		}
	}
	var next *group
	for _, g := range probing {
		if g.lastingObstacle() {
			g.probe.suspend(c.now)
			if c.turn.group == g {
				c.turn = probeTurn{}
			}
		} else if g.wantsTurn() && (next == nil || g.probe.openedAt < next.probe.openedAt) {
			next = g
		}
	}
	if next != nil && c.dueOrWake(c.turn.next) {
		c.giveTurn(next)
	}
	onlySwitch := slices.ContainsFunc(probing, func(g *group) bool { return g.probe.proofs.noMachine > 0 })
	for _, g := range probing {
		if every := g.probePace(onlySwitch); every != g.probe.every {
			g.probe.every = every
			c.do(Probe{Group: g.name, Every: every, Paused: every == 0})
		}
		if c.dueOrWake(g.probe.queriedAt + g.queryPace()) {
			for _, f := range g.probe.faces {
				g.askHolder(f.name, false)
			}
			c.wakeAt(c.now + g.queryPace())
		}
	}
}

// wantsTurn reports whether a probe could show something that the holder queries don't.
func (g *group) wantsTurn() bool {
	if g.obstacle() || g.unanswered() {
		return false
	}
	p := &g.probe.proofs
	return !p.neighbor || p.confirmedAt == 0 || g.c.dueOrWake(g.confirmationOverdue())
}

// probePace returns the interval between probes, or 0 for none. onlySwitch says that an examination has found no machine.
func (g *group) probePace(onlySwitch bool) time.Duration {
	switch {
	case g.obstacle():
		return 0
	case g.probe.undecided(g.c.probesNeeded()):
		return g.c.cfg.Timers.Burst
	case g.unanswered() || onlySwitch || g.holderAbsent():
		return g.queryPace()
	}
	return 0
}

// queryPace returns the interval between holder queries. It is longer when the VIPs of a dead process must have expired.
func (g *group) queryPace() time.Duration {
	t := g.c.cfg.Timers
	long := t.IsolationTimeout
	if g.lastHolder.silent() {
		long = g.lastHolder.fence
	}
	if g.c.dueOrWake(g.suspectAt + long + fenceMargin) {
		return max(3*t.Burst, ms(50))
	}
	return 3 * t.Burst
}

// holderAbsent reports whether the process of the holder seems to be gone, so that its VIPs are about to expire.
func (g *group) holderAbsent() bool {
	c := g.c
	if !g.lastHolder.silent() && g.probe.proofs.confirmedAt == 0 {
		return false
	}
	at, fence := g.lastSign()
	if !c.dueOrWake(max(at+absentAfter, g.probe.suspendedAt+c.cfg.Timers.Suspect)) {
		return false
	}
	verified := g.holdersVerified()
	return verified || !c.dueOrWake(at+fence)
}

// obstacle reports whether this director could neither take over nor vote, even if the VIPs were silent.
func (g *group) obstacle() bool {
	c := g.c
	if who, _ := g.seenByOthers(); who != nil {
		return true
	}
	if _, ok := g.witnessed(); !ok && g.lastHolder.gone == "" {
		return true
	}
	return c.lacksMajority() && !g.voteWanted()
}

// voteWanted reports whether another director is a candidate. It may reach a majority although this one doesn't,
// and it gets our vote only after probes have shown that the VIPs no longer answer, see stillServed.
func (g *group) voteWanted() bool {
	return slices.ContainsFunc(g.c.peers, func(p *peer) bool {
		s := p.group(g.id)
		return s != nil && (s.State == Candidate || s.State == Voting) && g.c.alive(p)
	})
}

// lastingObstacle reports whether an obstacle has lasted for longer than the probes would have taken.
func (g *group) lastingObstacle() bool {
	return g.probe.obstacle.lasted(g.c, g.probe.on && g.obstacle(), quietAfter*g.c.cfg.Timers.Burst)
}
