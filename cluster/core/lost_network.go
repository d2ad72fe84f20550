package core

import (
	"slices"
	"time"
)

// A director that has lost its own address or a route probably can't serve, but may serve better than none. So its priority
// is 0, and it is faulty only while an intact director is there to serve instead. With its address it may have lost the
// cluster's messages, too. Then ARP shows whether such a director is there.

const (
	lossGrace  = 400 * time.Millisecond // for a network manager to put things back, and for the others to report the same loss
	lossHeard  = 300 * time.Millisecond // messages or answers that arrive again may be the first sign that the loss is over
	lossProbe  = 250 * time.Millisecond // between two ARP requests
	lossAnswer = 300 * time.Millisecond // how long an answer counts
	lossWeigh  = 50 * time.Millisecond  // between two decisions
)

// NetworkLoss reports that this director has lost an own address or a route that a group needs.
type NetworkLoss struct {
	Group string
	Text  string // what is missing; "": nothing any more
}

// Reach sends one ARP request or neighbor solicitation during a NetworkLoss: for the own address of a director, or else
// for a VIP of a group. Each answer is a Reached. A director that is no neighbor counts as reached.
type Reach struct{ Director, Group string }

// Reached reports that another machine has answered for the address in a Reach, or has announced it.
type Reached Reach

func (Reach) urgency() int { return 3 }

// networkLoss is the state of a group for which something is missing.
type networkLoss struct {
	text  string
	since time.Duration
	heirs []*peer       // the intact directors when the loss began, if this one held the group
	taken time.Duration // when another machine last answered for a VIP; 0: never

	yielded time.Duration // when this director gave up the group without a message; 0: it has not
	unheard time.Duration // when no intact director was heard, most recently
	noHeir  time.Duration // when none of the heirs answered, most recently
	faulty  bool
}

func (in NetworkLoss) apply(c *Core) {
	c.withGroup(ID(in.Group), func(g *group) {
		switch {
		case in.Text == "":
			g.loss = nil
		case g.loss != nil:
			g.loss.text = in.Text
		case g.state.Holds():
			g.loss = &networkLoss{text: in.Text, since: c.now, heirs: g.intactPeers()}
		default:
			g.loss = &networkLoss{text: in.Text, since: c.now}
		}
	})
}

func (in Reached) apply(c *Core) {
	if p := c.peer(in.Director); p != nil {
		p.reached = c.now
	}
	c.withGroup(ID(in.Group), func(g *group) {
		if g.loss != nil {
			g.loss.taken = c.now
		}
	})
}

// intactPeers returns the live directors that could serve the group and have lost nothing.
func (g *group) intactPeers() (peers []*peer) {
	for _, p := range g.c.peers {
		s := p.group(g.id)
		if g.c.alive(p) && s != nil && s.Flags&Eligible != 0 && s.Priority > 0 && s.State != Init && s.State != Faulty {
			peers = append(peers, p)
		}
	}
	return peers
}

func (s *networkLoss) faults() []Fault {
	if s == nil {
		return nil
	}
	faults := []Fault{{Name: "network", Text: s.text, Weight: LastResort}}
	if s.faulty {
		faults = append(faults, Fault{Name: "network", Text: s.text, Brief: true})
	}
	return faults
}

// weighLosses decides which losses make this director faulty, and asks for what it needs to know.
func (c *Core) weighLosses() {
	if !slices.ContainsFunc(c.groups, func(g *group) bool { return g.loss != nil }) {
		return
	}
	groups := slices.DeleteFunc(slices.Clone(c.groups), func(g *group) bool { return g.loss == nil })
	recent := func(at, limit time.Duration) bool { return at > max(c.now-limit, 0) }
	var heirs []*peer
	var unheld []*group // another director may hold them
	for _, g := range groups {
		s := g.loss
		v := lossView{
			holds:       g.state.Holds(),
			cutOff:      c.living() == 1,
			intactPeer:  slices.ContainsFunc(g.intactPeers(), func(p *peer) bool { return p.heard > s.since }),
			heirAnswers: slices.ContainsFunc(s.heirs, func(p *peer) bool { return recent(p.reached, lossAnswer) }),
			vipAnswers:  recent(s.taken, (lossProbe+lossAnswer)*time.Duration(len(groups))), // the groups take turns, and one request may be lost
		}
		s.update(v, c.now, c.cfg.Timers)
		othersHeard := !v.cutOff && c.now >= s.since+lossGrace
		switch {
		case v.intactPeer || othersHeard:
		case v.holds:
			heirs = append(heirs, s.heirs...)
		default:
			unheld = append(unheld, g)
		}
	}
	c.wakeAt(c.now + lossWeigh)
	if c.dueOrWake(c.reachAt) {
		c.reach(heirs, unheld)
	}
}

// reach asks for the heirs, and for the VIPs of one group after the other.
func (c *Core) reach(heirs []*peer, groups []*group) {
	c.reachAt = c.now + lossProbe
	for _, p := range c.peers {
		if slices.Contains(heirs, p) {
			c.do(Reach{Director: p.name})
		}
	}
	if len(groups) > 0 {
		c.reachTurn++
		c.do(Reach{Group: groups[c.reachTurn%len(groups)].name})
	}
}

// lossView is what a director with a loss knows about the others.
type lossView struct {
	holds       bool // this director holds the group
	cutOff      bool // no messages arrive
	intactPeer  bool // messages of an intact director arrive
	heirAnswers bool // a director that was intact still has its own address, as far as ARP can show
	vipAnswers  bool // another machine answers for a VIP of the group
}

// update decides whether the director is faulty.
func (s *networkLoss) update(v lossView, now time.Duration, t Timers) bool {
	if !v.heirAnswers {
		s.noHeir = now
	}
	if !v.intactPeer {
		s.unheard = now
	}
	heirWouldTake := now >= s.since+max(t.Dead, lossGrace) && now >= s.noHeir+lossHeard
	if v.holds && v.cutOff && s.yielded == 0 && heirWouldTake {
		s.yielded = now
	}
	takeover := turnEvery + 2*quietAfter*t.Burst // twice the probes that the heir needs
	yielding := s.yielded > 0 && now < s.yielded+takeover
	taken := !v.holds && v.vipAnswers
	replaced := v.cutOff && (yielding || taken)
	replaceable := v.intactPeer && (s.faulty || now >= s.unheard+lossHeard)
	s.faulty = now >= s.since+max(lossGrace, t.Interval*5/4) && (replaceable || replaced)
	return s.faulty
}
