package core

// Prepare says that a group is about to be handed over, without hurry. The offer waits for Prepared, or for
// Config.PrepareTimeout. The other directors see nothing of it.
type Prepare struct{ Group string }

// Prepared is the answer to Prepare.
type Prepared struct{ Group string }

func (in Prepared) apply(c *Core) {
	c.withGroup(ID(in.Group), func(g *group) { g.prepared = true })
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
