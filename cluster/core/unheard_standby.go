package core

import (
	"slices"
	"time"
)

// A holder that loses one of its networks may lose the cluster's messages with it. No handover is possible then, and no standby
// takes over while the VIPs answer on another network. So the holder asks on the VIPs' networks whether a standby is better
// off, and drops the group if one is. The standby then takes over as after a death.

const (
	readinessEvery  = 500 * time.Millisecond
	readinessMissed = readinessEvery * 5 / 2 // two queries or answers in a row are missing
)

// AskReadiness sends one query like AskHolder. The receiver gets a ReadinessAsked, and the sender a Readiness for each answer.
type AskReadiness struct {
	Group, Interface string
	MAC              MAC
}

// ReadinessAsked reports a query of another machine. It is not authenticated.
type ReadinessAsked struct {
	ID    any // repeated in SendReadiness
	Group string
}

// SendReadiness answers a ReadinessAsked. A director that would not take the group doesn't answer.
type SendReadiness struct {
	ID        any
	Readiness Readiness
}

func (AskReadiness) urgency() int  { return 3 }
func (SendReadiness) urgency() int { return 3 }

// readinessQueries is the state of a holder that asks.
type readinessQueries struct {
	due    time.Duration
	digest uint64 // of this director's abilities at the last query

	fewerWitnesses condition
	fewerAt        time.Duration // when an answer last showed that
}

// askReadiness asks while a director is not heard, and this holder lacks a witness or a service. With Majority, a holder loses its
// votes with its messages.
func (g *group) askReadiness() {
	c, q := g.c, &g.queries
	if c.cfg.Quorum == Majority || c.living() >= c.directors() || !g.mayLackNetwork() {
		return
	}
	if digest := c.abilities[c.cfg.Name].Digest; digest != q.digest { // a level may have settled
		q.digest, q.due = digest, c.now
	}
	if !c.dueOrWake(q.due) {
		return
	}
	q.due = c.now + readinessEvery
	c.wakeAt(q.due)
	targets := []MAC{everyone}
	for _, p := range c.peers {
		if !p.left && !c.alive(p) {
			targets = append(targets, p.adv.MACs...) // some switches keep broadcasts from a port
		}
	}
	for _, f := range g.probe.faces {
		for _, mac := range targets {
			c.do(AskReadiness{Group: g.name, Interface: f.name, MAC: mac})
		}
	}
}

func (g *group) mayLackNetwork() bool {
	c := g.c
	if c.comparesWitnesses() && c.witnessReplies.best() < c.cfg.Witnesses {
		return true
	}
	own, _ := g.ability(c.cfg.Name)
	return slices.ContainsFunc(own.Services, func(s Service) bool { return s.Level == ServesNobody || s.Level == ServesFallback })
}

func (in ReadinessAsked) apply(c *Core) {
	c.withGroup(ID(in.Group), func(g *group) {
		if g.state.Holds() {
			// Only a holder asks, so neighbors may have taken its answers. It stops asking when it drops the group.
			g.overlapEnd = max(g.overlapEnd, c.now+readinessMissed)
		}
		if g.wouldTake() {
			g.probe.proofs.readyAt = c.now
			c.do(SendReadiness{ID: in.ID, Readiness: g.readiness()})
		}
	})
}

// holderYielded reports whether the holder has just asked this director, and now answers that it no longer has the VIPs.
func (g *group) holderYielded() bool {
	p := &g.probe.proofs
	asked := p.readyAt > 0 && g.c.now < p.readyAt+readinessMissed
	return asked && p.confirmedAt > 0 && p.confirmedBy == MAC{}
}

// wouldTake reports whether this director would have the group soon after the holder has dropped it.
func (g *group) wouldTake() bool {
	c := g.c
	if _, bad := g.hardFault(); bad || c.stopping || c.restarting || g.withdrawn {
		return false
	}
	if g.state != Standby && g.state != Suspect {
		return g.state == Active
	}
	lacksWitness := c.noWitness() && !g.silent
	return !lacksWitness && !g.obstacle() && c.now >= g.holdTo
}

func (g *group) readiness() Readiness {
	c, s := g.c, g.wireState()
	r := Readiness{
		Group: g.name, Director: c.cfg.Name, Priority: s.Priority, Damped: s.Flags&Damped != 0,
		Witnesses: uint8(c.cfg.Witnesses), Reach: uint8(c.witnessReplies.best()),
	}
	own, _ := g.ability(c.cfg.Name)
	r.setAbility(own)
	return r
}

func (in Readiness) apply(c *Core) {
	if in.Director == c.cfg.Name || c.alive(c.peer(in.Director)) {
		return // a director that is heard gets a handover
	}
	c.withGroup(ID(in.Group), func(g *group) {
		if g.state != Active || !g.up {
			return
		}
		if why, better := g.reasonToYield(in); better {
			g.yieldTo(in, why)
		}
	})
}

// reasonToYield applies the rules of giveWay and handOverForWitnesses to a standby that is not heard.
func (g *group) reasonToYield(r Readiness) (Reason, bool) {
	c, q := g.c, &g.queries
	p := r.sender()
	own, _ := g.ability(c.cfg.Name)
	lastHeard, _ := g.ability(p.name)
	theirs := r.ability(lastHeard, own)
	effect := own.Compare(theirs)
	if gained := g.gainsWith(p, theirs, effect); len(gained) > 0 {
		return Reason{Code: ServesMore, Node: p.name, Text: Names(gained)}, true
	}
	if !g.lacksWitnessesOf(p) || effect.forbids(true) || g.handsBackForFault(p, effect) {
		return Reason{}, false
	}
	if c.now > q.fewerAt+readinessMissed {
		q.fewerWitnesses = condition{}
	}
	q.fewerAt = c.now
	return c.fewerWitnessesThan(p), q.fewerWitnesses.lasted(c, true, c.witnessDoubt())
}

// yieldTo drops the group, and leaves the standby enough time to claim it, also behind a switch that still answers for the VIPs.
func (g *group) yieldTo(r Readiness, why Reason) {
	c := g.c
	g.gaveWay = why.Code == ServesMore
	g.loseTo(Standby, why, c.cfg.Timers.Lifetime+fenceMargin)
	g.noteHolder(r.Director, g.term, c.now)
	g.lastHolder.witnessesSilent = r.Reach == 0
}
