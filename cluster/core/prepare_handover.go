package core

// Observe says that a group is about to be handed over, and should come back if clients then fail. The caller first
// finds out which clients are served now. The handover waits for Observed, or for Config.ObserveTimeout.
type Observe struct{ Group string }

// Observed is the answer to Observe.
type Observed struct{ Group string }

// Moved follows an Observe when the VIPs of the successor are up.
type Moved struct{ Group, To string }

// Prepare says that a group is about to be handed over, without hurry. The offer waits for Prepared, or for
// Config.PrepareTimeout. The other directors see nothing of it.
type Prepare struct{ Group string }

// Prepared is the answer to Prepare.
type Prepared struct{ Group string }

func (in Observed) apply(c *Core) {
	c.withGroup(ID(in.Group), func(g *group) { g.observed = true })
}

func (in Prepared) apply(c *Core) {
	c.withGroup(ID(in.Group), func(g *group) { g.prepared = true })
}

// awaitsObservation reports whether a requested handover must wait. A stop or a fault never does.
func (g *group) awaitsObservation() bool {
	c := g.c
	wanted := g.wanted != nil && !g.wanted.force && !c.stopping && c.cfg.ObserveTimeout > 0
	if wanted && g.wanted.why.Code == Preempted && !g.withdrawn {
		_, off, _ := g.effective()
		wanted = off == 0 || g.compare(c.cfg.Name, g.wanted.to).equallyDegraded // otherwise a fault has caused it
	}
	if wanted && !g.observing.active {
		g.observed = false
		c.do(Observe{Group: g.name})
	}
	late := g.observing.lasted(c, wanted, c.cfg.ObserveTimeout)
	return wanted && !late && !g.observed
}

// awaitsPreparation reports whether a stop or a requested handover must wait. A fault never does.
func (g *group) awaitsPreparation() bool {
	c := g.c
	planned := (c.stopping || g.wanted != nil) && c.cfg.PrepareTimeout > 0 && g.bestOther() != nil
	if planned && !g.preparing.active {
		g.prepared = false
		c.do(Prepare{Group: g.name})
	}
	late := g.preparing.lasted(c, planned, c.cfg.PrepareTimeout)
	return planned && !late && !g.prepared
}
