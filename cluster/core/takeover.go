package core

import "time"

// elect handles the states Standby, Suspect and Candidate. They differ only in
// whether a claim is permitted.
func (g *group) elect() bool {
	c := g.c
	if r, bad := g.hardFault(); bad {
		if g.healthy {
			g.flapDamping.add(c.now)
		}
		return g.to(Faulty, r)
	}
	g.healthy = true
	if c.stopping {
		return g.to(Standby, Reason{Code: Stopping})
	}
	want, why := g.assess()
	if g.state == Suspect && want == Suspect {
		g.examine()
	}
	if want != g.state {
		if g.state == Suspect && want == Standby && why.Code == HolderActive {
			g.c.note(g.name, Reason{Code: RefutedBurst, Node: why.Node, Age: c.now - g.suspectAt + g.lastHolder.suspect})
			why.Code = Refuted
		}
		return g.to(want, why)
	}
	if want == Candidate {
		return g.waitRank(why)
	}
	if want != Standby || g.otherHolder == nil || !g.preempt() {
		g.decide(why)
	}
	return false
}

// assess returns Candidate if a claim is permitted, otherwise the state to wait
// in.
func (g *group) assess() (State, Reason) {
	c, h := g.c, &g.lastHolder
	if g.otherHolder != nil {
		return Standby, Reason{Code: HolderActive, Node: g.otherHolder.name}
	}
	if g.force {
		return Candidate, Reason{Code: ByOperator}
	}
	who, holder := g.seenByOthers()
	silent := h.silent()
	age := c.now - h.heard
	switch {
	case silent && !c.dueOrWake(h.heard+h.suspect):
		return Standby, Reason{Code: NotYetDead, Node: h.name}
	case who != nil && silent && holder == h.name:
		return Suspect, Reason{Code: PeerHears, Node: who.name}
	case who != nil:
		return Standby, Reason{Code: HolderActive, Node: holder}
	case silent && !c.dueOrWake(h.heard+g.claimBackoff.factor(c.now)*h.dead):
		return Suspect, Reason{Code: HolderSilent, Node: h.name, Age: age}
	case g.adopt && g.failedVotes > 0 && c.dueOrWake(max(g.leftoversEnd, c.startedAt+c.lifetime())):
		return Standby, Reason{Code: AddressLost} // otherwise the others would wait for VIPs that have expired
	case g.adopt:
		return Candidate, Reason{Code: Adopted}
	}
	if p := g.restartedHolder(); p != nil {
		return Standby, Reason{Code: Listening, Node: p.name}
	}
	if h.gone == "" {
		if why, ok := g.addressSilent(silent); !ok && !g.lastingObstacle() {
			return Suspect, why
		}
		if why, ok := g.witnessed(); !ok {
			return Suspect, why
		}
	}
	if !c.dueOrWake(g.holdTo) {
		return g.waiting(silent), Reason{Code: Holding}
	}
	if c.lacksMajority() {
		return g.waiting(silent), Reason{Code: NoMajority, N: c.living(), Of: c.directors()}
	}
	switch mac, _ := g.probe.answer(); {
	case silent && g.disproved() && !g.unanswered():
		return Candidate, Reason{Code: HolderUnconfirmed, Node: h.name, Age: age, MAC: mac}
	case silent:
		return Candidate, Reason{Code: HolderDead, Node: h.name, Age: age}
	case h.gone != "" && h.name != c.cfg.Name:
		return Candidate, Reason{Code: h.gone, Node: h.name}
	}
	return Candidate, Reason{Code: NoHolder}
}

// waiting returns the state in which to wait for a condition outside the group.
func (g *group) waiting(silent bool) State {
	if silent || g.state == Suspect || g.state == Candidate && g.probe.on {
		return Suspect
	}
	return Standby
}

// seenByOthers returns a live director that reports a holder whose adverts do not
// arrive here, and the name of this holder. Either the link works in one direction
// only, or the holder is new.
func (g *group) seenByOthers() (who *peer, holder string) {
	for _, p := range g.c.peers {
		s := p.group(g.id)
		if s == nil || s.Holder == "" || s.Holder == g.c.cfg.Name || s.Holder == p.name || !g.c.alive(p) {
			continue
		}
		if !g.c.hasNewerView(p, s.Holder) {
			return p, s.Holder
		}
	}
	return nil, ""
}

// hasNewerView reports whether the last advert of the named director that
// arrived here is at least as recent as the last one that p had when it sent its
// own.
func (c *Core) hasNewerView(p *peer, name string) bool {
	q := c.peer(name)
	if q == nil || q.advSeq == 0 {
		return false
	}
	for _, h := range p.adv.Heard {
		if h.Node == name {
			return uint16(q.boot) == h.Boot && int16(uint16(q.advSeq)-h.Seq) >= 0 && c.alive(q)
		}
	}
	return true // the director has left, and p no longer lists it
}

// restartedHolder returns another director that has just started and may find
// its VIPs still in the kernel.
func (g *group) restartedHolder() *peer {
	for _, p := range g.c.peers {
		s := p.group(g.id)
		if s == nil || !g.c.alive(p) {
			continue
		}
		// Right after its start, a director may not know yet which VIPs are left.
		if s.Flags&Adopting != 0 || s.State == Init && !g.c.dueOrWake(p.since+g.c.cfg.Timers.Interval) {
			return p
		}
	}
	return nil
}

// addressSilent reports whether the probes permit a claim. If not, it returns
// the reason.
func (g *group) addressSilent(silent bool) (Reason, bool) {
	c, h := g.c, &g.lastHolder
	if len(g.probe.faces) == 0 {
		return Reason{}, true
	}
	if !silent && c.complete() {
		return Reason{}, true // all directors are heard, and none holds the group
	}
	if g.disproved() {
		return Reason{}, true
	}
	mac, at := g.probe.answer()
	who := h.name
	if p := c.peerAt(mac); p != nil {
		who = p.name
	}
	silentSince := at
	if !g.confirmed() {
		silentSince = max(at, g.probe.openedAt) // no probes were sent in between
	}
	if silent && at > h.heard+h.fence && g.probe.on && !g.holderYielded() && !c.dueOrWake(silentSince+h.dead) {
		// The holder's process is alive: nothing else renews its VIPs. A short
		// time without answers proves as little as a short time without adverts.
		return g.heldRemote(who), false
	}
	if at > 0 && at >= g.suspectAt && g.probe.on && (!g.unanswered() || g.reliesOnConfirmations()) {
		if !silent {
			return Reason{Code: UnknownHolder, MAC: mac}, false
		}
		if c.dueOrWake(h.heard + h.fence) {
			return g.heldRemote(who), false
		}
		return Reason{Code: WireAnswers, Node: who, MAC: mac}, false
	}
	if !g.probe.on || !g.unanswered() {
		return Reason{Code: WireAsked}, false
	}
	return Reason{}, true
}

// expiring reports whether the VIPs of the silent holder may expire now: a live
// holder renews them after each quarter of their lifetime. Before that, they
// become silent only if the whole machine fails. With Majority, the holder must
// drop them anyway.
func (g *group) expiring() bool {
	at, fence := g.lastSign()
	return g.c.cfg.Quorum == Majority || !g.lastHolder.silent() && !g.confirmed() || g.c.dueOrWake(at+(fence-fenceMargin)*3/4)
}

// witnessed reports whether a witness has answered, if the policy requires one.
// The answer shows that this director is not the one that was cut off.
func (g *group) witnessed() (Reason, bool) {
	c := g.c
	if !c.needsWitness() || g.silent || c.living() >= c.directors() {
		return Reason{}, true
	}
	if g.probe.on && c.witnessReplies.since(g.witnessFrom()) {
		return Reason{}, true
	}
	return Reason{Code: NoWitness, Of: c.cfg.Witnesses}, false
}

// waitRank handles the Candidate state: the best director claims first, and
// each following one waits one step longer.
func (g *group) waitRank(why Reason) bool {
	c := g.c
	if n := g.rank(); n > 0 && !g.force && !g.adopt {
		step := max(c.cfg.Timers.Interval/2, ms(30))
		if g.lastHolder.name == "" {
			step *= 4 // all directors have just started, at slightly different times
		}
		if !c.dueOrWake(g.permitAt + time.Duration(n)*step) {
			g.decide(Reason{Code: RankWait, N: n})
			return false
		}
	}
	if c.cfg.Quorum == Majority && c.directors() > 1 {
		return g.askVotes(why)
	}
	g.claim(g.highestTerm+1, why)
	return true
}

// rank returns how many live directors precede this one.
func (g *group) rank() int {
	n, own := 0, g.standing()
	// After a fault of all directors, the others may be about to recover, too. Without votes, only the rank keeps them apart.
	justRepaired := g.faultAt > 0 && g.c.now < g.faultAt+g.c.cfg.RecoverDelay && g.c.cfg.Quorum != Majority
	for _, p := range g.c.peers {
		s := p.group(g.id)
		if s == nil || s.Flags&Eligible == 0 || p.adv.Flags&Leaving != 0 {
			continue
		}
		if (s.State == Faulty || !g.c.alive(p)) && !justRepaired {
			continue
		}
		if s.State == Init && g.lastHolder.name != "" {
			continue // it only listens for some seconds; another director must serve meanwhile
		}
		if p.standing(s).before(own) {
			n++
		}
	}
	return n
}

// rankKey has the values by which candidates and holders are compared.
type rankKey struct {
	fault, noReach, damped bool
	withdrawn, lacking     bool
	term                   uint32
	priority               int
	name                   string
}

func (p *peer) standing(s *GroupState) rankKey {
	return rankKey{
		s.Flags&Eligible == 0 && p.adv.Flags&Leaving == 0, p.adv.Flags&WitnessesSilent != 0, s.Flags&Damped != 0,
		s.Flags&Withdrawn != 0, s.Flags&Lacking != 0, s.Term, int(s.Priority), p.name,
	}
}

func (g *group) standing() rankKey {
	_, bad := g.hardFault()
	prio, _, _ := g.effective()
	damped := g.flapDamping.suppressed(g.c.now) || g.withdrawn
	return rankKey{bad, g.c.noWitness(), damped, g.withdrawn, g.lacking(), g.term, prio, g.c.cfg.Name}
}

func (a rankKey) before(b rankKey) bool {
	switch {
	case a.withdrawn != b.withdrawn:
		return b.withdrawn
	case a.lacking != b.lacking:
		return b.lacking
	case a.damped != b.damped:
		return b.damped
	case a.noReach != b.noReach:
		return b.noReach
	case a.priority != b.priority:
		return a.priority > b.priority
	}
	return a.name < b.name
}

func (g *group) claim(term uint32, why Reason) {
	c := g.c
	if !g.planned && !g.adopt {
		g.claimBackoff.claim(c, g)
		g.pin(false)
	}
	g.phases.LastHeard, g.phases.Permitted, g.phases.Decided = g.lastHolder.heard, g.permitAt, c.now
	if g.lastHolder.gone != "" || g.planned {
		g.phases.Suspected = 0
	}
	g.highestTerm, g.holderTerm, g.term = max(g.highestTerm, term), max(g.holderTerm, term), term
	g.up, g.rival, g.force, g.adopt = false, "", false, false
	g.overlapped, g.overlapEnd = false, 0
	g.strangerEnd = 0
	g.gaveWay = false
	g.claimed, g.claimSeq = c.now, c.seq+1
	g.renewed, g.lifetime = c.now, c.lifetime()
	g.to(Active, why)
	c.do(Hold{Group: g.name, Lifetime: g.lifetime})
}
