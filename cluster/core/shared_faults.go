package core

import (
	"maps"
	"slices"
	"time"
)

// An operator who moves a group accepts that the chosen director is worse than the best other one, but only by as much
// as at that time: by its handicap. A fault that all directors share adds nothing to it. So that fault counts again
// when another director is rid of it.

const (
	// noticeTime is how long after the move another director may still report a fault that it already had.
	noticeTime = 3 * time.Second

	witnessHandicap = "witnesses" // the key in Choice.Handicaps for the number of witnesses
)

// alternatives returns the directors that an operator could choose instead of this one.
func (g *group) alternatives() []*peer {
	return slices.DeleteFunc(slices.Clone(g.c.peers), func(p *peer) bool { return !g.canTake(p) || g.isWithdrawn(p.name) })
}

// handicaps returns Choice.Handicaps as they are now.
func (g *group) handicaps() map[string]int {
	c, handicaps := g.c, map[string]int{}
	faults := g.softFaults()
	for _, p := range g.alternatives() {
		theirs, _ := g.ability(p.name)
		for name, own := range faults {
			if weight, known := theirs.faultWeight(name); known && !slices.Contains(c.unchecked, name) {
				handicaps[name] = max(handicaps[name], own-weight)
			}
		}
		hasAsked := p.adv.Reach > 0 || c.now > p.since+witnessOverdue
		if hasAsked && c.witnessReplies.known {
			handicaps[witnessHandicap] = max(handicaps[witnessHandicap], int(p.adv.Reach)-c.witnessReplies.best())
		}
	}
	return handicaps
}

// acceptedHandicaps returns those of the choice, and those that have become known since.
func (g *group) acceptedHandicaps() map[string]int {
	accepted := map[string]int{}
	maps.Copy(accepted, g.choice.Handicaps)
	justMoved := g.planned && g.c.now < g.claimed+noticeTime
	for name, handicap := range g.handicaps() {
		before, known := accepted[name]
		wasShared := justMoved && handicap < before
		if !known || wasShared {
			accepted[name] = handicap
		}
	}
	return accepted
}

// limitToHandicaps removes from a new Choice the faults that make this director worse than p by more than its handicaps.
func (g *group) limitToHandicaps(next *Choice, p *peer) {
	theirs, current := g.ability(p.name)
	if !current {
		return
	}
	for name, handicap := range next.Handicaps {
		if weight, known := theirs.faultWeight(name); known && next.Faults[name] > weight+handicap {
			next.Faults[name] = weight + handicap
		}
	}
}

// acceptsWitnessesOf reports whether an operator has accepted that fewer witnesses answer this director than p, which may be unheard.
func (g *group) acceptsWitnessesOf(p *peer) bool {
	own := g.c.witnessReplies.best()
	handicap, known := g.choice.Handicaps[witnessHandicap]
	fellBehind := known && int(p.adv.Reach)-own > handicap
	return g.pinned && own >= g.choice.Witnesses && !fellBehind
}
