package core

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// operation is a failover of one group that an operator requested.
type operation struct {
	handoverRequest
	id      any // of Failover
	begun   bool
	from    string // the holder at the start
	until   time.Duration
	retry   time.Duration
	dropped time.Duration // since when no director is known to have the VIPs; 0: one has had them all the time
}

func (o *operation) accepts(holder string) bool { return o.to == "" || o.to == holder }

const operationLimit = 5 * time.Second

// failover begins an operation for each selected group, or for none if a successor is known to harm clients.
func (c *Core) failover(in Failover) {
	groups := slices.DeleteFunc(slices.Clone(c.groups), func(g *group) bool { return in.Group != "" && in.Group != g.name })
	if len(groups) == 0 {
		c.do(Answer{ID: in.ID, Group: in.Group, Reason: Reason{Code: FailoverFailed, Text: "no such group"}})
	}
	stays := func(g *group) bool { return in.From != "" && in.From != g.newestHolder() }
	objection := ""
	for _, g := range groups {
		if !stays(g) && !in.Undo {
			objection = cmp.Or(objection, g.objections(in.To, in.Force))
		}
	}
	limit := operationLimit + c.cfg.ObserveTimeout + c.addressTime()
	for _, g := range groups {
		switch {
		case objection != "":
			c.do(Answer{ID: in.ID, Group: g.name, Reason: Reason{Code: FailoverFailed, Text: objection}})
		case stays(g):
			c.do(Answer{ID: in.ID, Group: g.name, OK: true, Reason: Reason{Code: HolderKnown, Node: g.newestHolder()}})
		default:
			g.endOperation(false, Reason{Code: FailoverFailed, Text: "another failover was requested meanwhile"})
			request := handoverRequest{to: in.To, why: Reason{Code: ByOperator}, force: in.Force}
			g.operation = &operation{handoverRequest: request, id: in.ID, until: c.now + limit}
			if in.Undo { // a preemption that is repeated must not count as an operator's choice
				g.operation.why = cmp.Or(g.lastMove, g.operation.why)
			}
		}
	}
}

// replaced reports whether the successor has the VIPs, so that this director keeps them only for the overlap.
func (g *group) replaced() bool { return g.state == Releasing && g.handover.shownAt > 0 }

// newestHolder returns the director from which a new failover would take the group.
func (g *group) newestHolder() string {
	if g.replaced() {
		return g.handover.to.name
	}
	return g.holder()
}

// objections returns why the holder must not hand over to the named director, or to any if to is "". It returns "" if
// one is suitable, and also if none can take the group at all.
func (g *group) objections(to string, force bool) string {
	holder := g.newestHolder()
	var successors, texts []string
	if _, bad := g.hardFault(); !bad {
		successors = append(successors, g.c.cfg.Name)
	}
	for _, p := range g.c.peers {
		if g.canTake(p) {
			successors = append(successors, p.name)
		}
	}
	for _, name := range successors {
		if holder != "" && name != holder && (to == "" || to == name) {
			texts = append(texts, g.objection(holder, name, force))
		}
	}
	if slices.Contains(texts, "") {
		return ""
	}
	return strings.Join(texts, "; ")
}

func (g *group) beginOperation() {
	c, o := g.c, g.operation
	o.begun, o.from = true, g.holder()
	fail := g.failOperation
	unable := g.whyNoSuccessor(o.to)
	switch {
	case c.stopping:
		fail("stopping")
	case o.from != "" && o.from == o.to:
		g.endOperation(true, Reason{Code: HolderKnown, Node: o.to})
	case g.state == Releasing:
	case o.from != "" && unable != "":
		fail(unable)
	case g.state == Active:
		g.wanted = &o.handoverRequest
	case g.otherHolder != nil: // operate sends it the request
	case c.lacksMajority():
		fail(Reason{Code: NoMajority, N: c.living(), Of: c.directors()}.String() + "; `ipvsd status` says what to do")
	case o.to == c.cfg.Name || o.to == "":
		if r, bad := g.hardFault(); bad {
			fail(r.String())
			return
		}
		g.force = true
	default:
		fail("no director holds it; run the failover on " + o.to)
	}
}

// whyNoSuccessor returns why the named director can't take the group from its holder, or none can if to is "". Otherwise it returns "".
func (g *group) whyNoSuccessor(to string) string {
	c := g.c
	if p := c.peer(to); p != nil {
		return g.cannotTakeReason(p)
	}
	switch {
	case to != "" && to != c.cfg.Name:
		return "no adverts received from a director named " + to
	case to == "" && g.state.Holds() && g.bestOther() == nil:
		return g.nobodyElse()
	case to == "" && g.standbyCanTake():
		return ""
	}
	if faults := g.allFaults(); slices.ContainsFunc(faults, Fault.lasting) {
		why, _ := Excludes(faults)
		return c.cfg.Name + " has a fault: " + why
	}
	return ""
}

// nobodyElse returns why no other director can take the group.
func (g *group) nobodyElse() string {
	if len(g.c.peers) == 0 {
		return "there is no other director to take over: none is running, or its messages don't arrive here"
	}
	var why []string
	for _, p := range g.c.peers {
		why = append(why, g.cannotTakeReason(p))
	}
	return strings.Join(why, "; ")
}

// cannotTakeReason returns why p cannot take the group now, or "" if it can.
func (g *group) cannotTakeReason(p *peer) string {
	s := p.group(g.id)
	switch {
	case !g.c.alive(p):
		return "no adverts received from " + p.name
	case s == nil:
		return p.name + " does not have this group in its configuration"
	case p.adv.Flags&Leaving != 0:
		return p.name + " is stopping"
	case s.State == Faulty || s.State != Init && s.Flags&Eligible == 0:
		return p.name + " reports a fault, see its `ipvsd status`"
	case s.State == Init || s.Flags&Eligible == 0:
		return p.name + " has just started; try again in a few seconds"
	}
	return ""
}

// settled reports whether it is clear from which director a failover would take the group, and which could get it.
func (g *group) settled() bool {
	restart := g.state == Init || g.adopt || g.holder() == "" && g.restartedHolder() != nil
	return !restart && !g.c.inDoubt() && !g.replaced() && !g.holderOutdated()
}

// holderOutdated reports whether only an old advert says that the other director holds the group. After a partition,
// another message may arrive before a new advert.
func (g *group) holderOutdated() bool {
	p := g.otherHolder
	return p != nil && g.c.now-p.advAt > g.c.suspect(p)
}

func (g *group) operate() {
	c, o := g.c, g.operation
	if o != nil && !o.begun && (g.settled() || c.dueOrWake(o.until)) {
		g.beginOperation()
	}
	if g.operation == nil || !o.begun {
		return
	}
	holder, up := g.holder(), g.up
	if p := g.otherHolder; p != nil && !g.state.Holds() {
		up = !g.holderOutdated() && p.holds(g.id).Flags&IsUp != 0
	}
	if o.dropped == 0 && o.from != "" && !g.served() {
		o.dropped = c.now
	}
	moved := holder != "" && holder != o.from && up
	asks := g.otherHolder != nil && !g.state.Holds() && g.otherHolder.name == o.from
	unable := g.whyNoSuccessor(o.to)
	switch {
	case moved && o.accepts(holder):
		g.endOperation(true, Reason{Code: HolderKnown, Node: holder})
	case moved:
		g.failOperation(holder + " took over instead of " + o.to)
	case unable != "" && asks && g.otherHolder.holds(g.id).State == Active && !c.mayBeStalled():
		g.failOperation(unable)
	case c.dueOrWake(o.until):
		g.failOperation(cmp.Or(unable, "timed out"))
	case asks && c.dueOrWake(o.retry):
		o.retry = c.now + c.cfg.Timers.Interval
		m := c.send(g.otherHolder.name, KindRequest, g, g.lastHolder.term)
		m.Node, m.Operator, m.Force = o.to, true, o.force
	}
}

// served reports whether a director has all VIPs of the group, and has announced them.
func (g *group) served() bool {
	return g.up || slices.ContainsFunc(g.c.peers, func(p *peer) bool {
		s := p.holds(g.id)
		return s != nil && s.Flags&IsUp != 0 && g.c.alive(p)
	})
}

func (g *group) failOperation(text string) {
	g.endOperation(false, Reason{Code: FailoverFailed, Text: text})
}

func (g *group) endOperation(ok bool, r Reason) {
	o := g.operation
	if o == nil {
		return
	}
	g.operation, g.force = nil, false
	if g.wanted == &o.handoverRequest {
		g.wanted = nil
	}
	a := Answer{ID: o.id, Group: g.name, OK: ok, Reason: r}
	if o.from != o.to {
		a.From = o.from
	}
	if o.dropped > 0 {
		a.Downtime = g.c.now - o.dropped
	}
	g.c.do(a)
}
