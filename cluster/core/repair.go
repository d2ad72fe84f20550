package core

import (
	"slices"
	"time"
)

// needed reports whether no other director serves the group, or is about to.
func (g *group) needed() bool {
	c, t := g.c, g.c.cfg.Timers
	if g.reason.Code == AddressFailed {
		return false // nothing shows a repair, and each try runs the hooks
	}
	reporter, _ := g.seenByOthers()
	unserved := reporter == nil
	if p := g.otherHolder; p != nil {
		effect := g.compare(p.name, c.cfg.Name)
		flaps := g.flapDamping.value(c.now) > 1.5*flapCost
		mayFail := effect.Impaired && !flaps // a failed track doesn't prove that the holder's clients fail
		unserved = !effect.Useless && (mayFail || effect.Idle)
	}
	headStart := time.Duration(0) // of a director that had no fault
	if g.standbyCanTake() {
		headStart = t.Dead
	}
	listened := c.dueOrWake(g.faultAt + t.quiet()) // the fault may have kept the holder's adverts away
	return g.unserved.lasted(c, unserved, headStart) && listened && !g.mayBeCutOff()
}

// mayBeCutOff reports whether only the wait keeps this director from becoming a second holder. A switch port can have a
// carrier for seconds before it forwards packets, and the other directors then look dead.
func (g *group) mayBeCutOff() bool {
	c := g.c
	asksWitness := c.needsWitness() && g.lastHolder.gone == ""
	if asksWitness || c.cfg.Quorum == Majority {
		return false
	}
	heardAfter := func(t time.Duration) bool {
		return slices.ContainsFunc(c.peers, func(p *peer) bool { return !p.left && p.heard > t })
	}
	return heardAfter(g.since-c.cfg.RecoverDelay) && !heardAfter(g.faultAt)
}
