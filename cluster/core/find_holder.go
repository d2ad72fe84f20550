package core

import "time"

// holder is what is known about the last director that held the group.
type holder struct {
	name            string
	boot            uint64
	term            uint32
	macs            []MAC
	heard           time.Duration // when it was last heard as the holder, plus our stalls since then
	credit          time.Duration
	dead            time.Duration
	suspect         time.Duration
	fence           time.Duration
	witnessesSilent bool
	gone            Code // why it no longer holds the group; "": it has not said so
	goneAt          time.Duration
}

// silent reports whether there was a holder that has not given up the group.
func (h *holder) silent() bool { return h.name != "" && h.gone == "" }

// findHolder updates g.otherHolder and g.lastHolder from the adverts of the other directors.
func (g *group) findHolder() {
	c := g.c
	g.otherHolder = nil
	for _, p := range c.peers {
		s := p.holds(g.id)
		if s == nil || !c.alive(p) {
			continue
		}
		if o := g.otherHolder; o != nil {
			if wins, _ := beats(p.standing(s), o.standing(o.holds(g.id))); !wins {
				continue
			}
		}
		g.otherHolder = p
	}
	if p := g.otherHolder; p != nil {
		s := p.holds(g.id)
		last := &g.lastHolder
		claimed := last.name != "" && (last.name != p.name || last.term != s.Term)
		adopted := last.name == p.name && last.boot != p.boot
		if claimed && !adopted && s.Flags&Planned == 0 {
			g.claimBackoff.claim(c, g)
		}
		g.noteHolder(p.name, s.Term, p.heard)
		g.lastHolder.credit, g.lastHolder.witnessesSilent = p.credit, p.adv.Flags&WitnessesSilent != 0
		return
	}
	if g.lastHolder.gone != "" && c.dueOrWake(g.lastHolder.goneAt+c.cfg.Timers.Suspect) {
		g.lastHolder = holder{} // another director that we do not hear may have claimed it since
	}
	g.findRemoteHolder()
	p := c.peer(g.lastHolder.name)
	if p == nil || g.lastHolder.gone != "" || p.boot != g.lastHolder.boot {
		return
	}
	switch {
	case p.left:
		g.lastHolder.gone, g.lastHolder.goneAt = HolderLeft, c.now
	case p.holds(g.id) != nil:
		g.lastHolder.heard = p.heard
	default:
		g.lastHolder.gone, g.lastHolder.goneAt = HolderGone, c.now
	}
}

// findRemoteHolder records a holder whose adverts only other directors receive: if
// they leave, it may still be there.
func (g *group) findRemoteHolder() {
	who, name := g.seenByOthers()
	if who == nil || g.state.Holds() || g.lastHolder.name == name && g.lastHolder.gone == "" {
		return
	}
	g.noteHolder(name, who.group(g.id).HolderTerm, who.advAt)
}

// noteHolder records the last known holder. at is when its last message arrived, or
// the report of the director that receives it.
func (g *group) noteHolder(name string, term uint32, at time.Duration) {
	c := g.c
	t := c.cfg.Timers
	h := holder{name: name, term: term, heard: at, dead: t.Dead, suspect: t.Suspect, fence: t.Lifetime + fenceMargin}
	if p := c.peer(name); p != nil && p.advSeq > 0 {
		h.boot, h.macs, h.dead, h.suspect, h.fence = p.boot, p.adv.MACs, c.dead(p), c.suspect(p), ms(int(p.adv.Fence))
		if p.holds(g.id) == nil {
			h.boot = 0 // its own advert is older than this information
		}
	}
	g.lastHolder = h
}
