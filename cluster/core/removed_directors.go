package core

import "slices"

// Removed names all directors that the configuration once listed, and no longer does. Such a director counts like any
// other while its messages arrive, and is forgotten when they don't.
type Removed struct{ Directors []string }

func (in Removed) apply(c *Core) { c.removed = slices.Clone(in.Directors) }

// forgetRemoved forgets the removed directors that count as dead. By then, no lease of theirs relies on this director.
func (c *Core) forgetRemoved() {
	for _, name := range c.removed {
		p := c.peer(name)
		if p == nil || !c.dueOrWake(p.heard+c.dead(p)) {
			continue
		}
		c.noteCondition(&p.notHeardBy, false, Reason{Code: NotHeardBy, Node: name})
		c.noteCondition(&p.skew, false, Reason{Code: Skew, Node: name})
		c.noteCondition(&p.count, false, Reason{Code: DirectorCount, Node: name, N: int(p.adv.Directors), Of: c.cfg.Directors})
		c.peers = slices.DeleteFunc(c.peers, func(q *peer) bool { return q == p })
	}
}
