package core

import (
	"maps"
	"slices"
)

// Choice is what an operator accepted by moving a group to this director. The group is then pinned: only a new fault
// moves it away, or one that all directors had and another one is rid of. A Choice is replaced, never changed.
type Choice struct {
	From      string         `json:"from"`                // the former holder
	Faults    map[string]int `json:"faults,omitempty"`    // see softFaults
	Witnesses int            `json:"witnesses,omitempty"` // how many answered
	Unserved  []string       `json:"unserved,omitempty"`  // the keys of the services that this director was known not to serve

	// Handicaps says by how much this director was worse than the best other one, for each name in Faults and for the
	// witnesses. A key is missing while that is not known. Release 0.7 stores none.
	Handicaps map[string]int `json:"handicaps,omitempty"`
}

// Unpin asks the holder of each group to forget that an operator chose it. The message may be lost, so repeat it until
// Status shows the result.
type Unpin struct{}

func (Unpin) apply(c *Core) {
	for _, g := range c.groups {
		g.pin(false)
		if p := g.otherHolder; p != nil {
			c.send(p.name, KindRequest, g, g.lastHolder.term)
		}
	}
}

// Unchecked has the names of the faults whose tracks have no verdict yet, as after a restart.
type Unchecked struct{ Names []string }

func (in Unchecked) apply(c *Core) { c.unchecked = in.Names }

// pin records whether an operator moved the group here.
func (g *group) pin(operator bool) {
	g.pinned, g.choice = operator, new(Choice)
	if !operator {
		return
	}
	g.choice = &Choice{From: g.from, Faults: g.softFaults(), Witnesses: g.c.witnessReplies.best(), Handicaps: g.handicaps()}
	for _, s := range g.compare(g.from, g.c.cfg.Name).Lost {
		g.choice.Unserved = append(g.choice.Unserved, s.Key)
	}
}

// softFaults returns how much the faults of each name reduce the priority. Their texts have numbers that change.
func (g *group) softFaults() map[string]int {
	weights := map[string]int{}
	for _, f := range g.allFaults() {
		if f.Weight > 0 {
			weights[f.Name] += f.Weight
		}
	}
	return weights
}

// acceptedFaults returns the part of softFaults that the operator has accepted.
func (g *group) acceptedFaults() map[string]int {
	weights := g.softFaults()
	for name, weight := range weights {
		weights[name] = min(weight, g.choice.Faults[name])
	}
	return weights
}

// chosen reports whether the operator's choice applies. During a new fault, the group moves as if there were none.
func (g *group) chosen() bool {
	if !g.pinned {
		return false
	}
	for name, weight := range g.softFaults() {
		if weight > g.choice.Faults[name] {
			return false
		}
	}
	return true
}

// holderChosen reports whether an operator's choice applies to the holder, which may be another director.
func (g *group) holderChosen() bool {
	if g.state.Holds() {
		return g.chosen()
	}
	s := g.otherHolder.holds(g.id)
	return s != nil && s.Flags&Pinned != 0
}

// reviewChoice stops accepting the faults that have ended, so that they are new if they return, and those that are no longer shared.
func (g *group) reviewChoice() {
	if !g.pinned {
		return
	}
	c, next := g.c, *g.choice
	if g.isWithdrawn(next.From) {
		g.pin(false) // the operator wanted the group away from there, and only for a time
		return
	}
	next.Witnesses = max(next.Witnesses, c.witnessReplies.best())
	next.Faults = g.acceptedFaults()
	for name, weight := range g.choice.Faults {
		if slices.Contains(c.unchecked, name) {
			next.Faults[name] = weight
		}
	}
	next.Handicaps = g.acceptedHandicaps()
	for _, p := range g.alternatives() {
		g.limitToHandicaps(&next, p)
	}
	sameFaults := maps.Equal(next.Faults, g.choice.Faults) && maps.Equal(next.Handicaps, g.choice.Handicaps)
	if next.Witnesses != g.choice.Witnesses || !sameFaults {
		g.choice = new(next)
	}
}

// reviewUnserved is like reviewChoice, for the services that this director has come to serve.
func (g *group) reviewUnserved(own Ability) {
	next := *g.choice
	next.Unserved = slices.DeleteFunc(slices.Clone(next.Unserved), func(key string) bool {
		s, _ := own.find(key)
		return s.Level >= ServesNeighbors && s.Settled
	})
	g.choice = &next
}
