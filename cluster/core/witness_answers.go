package core

import (
	"slices"
	"time"
)

// witnessHistory records how many witnesses answer. An additional answer counts
// at once, a missing one only after reachMemory.
type witnessHistory struct {
	known bool
	now   time.Duration
	at    [MaxWitnesses + 1]time.Duration // when at least that many answered, plus 1 ns
	last  time.Duration                   // when the newest round with an answer began
	good  bool

	limited bool // as in the newest Witnessed
}

const reachMemory = 3 * time.Second

func (r *witnessHistory) add(in Witnessed, now time.Duration) {
	n := min(max(in.Answered, 0), MaxWitnesses)
	r.known, r.now = true, now
	r.limited = in.Limited
	for i := 1; i <= n; i++ {
		r.at[i] = now + 1
	}
	if n > 0 && (!r.good || in.Begun > r.last) {
		r.good, r.last = true, in.Begun
	}
}

// best returns the highest number of witnesses that answered recently.
func (r *witnessHistory) best() int {
	n := 0
	for n < MaxWitnesses && r.at[n+1] > 0 && r.now < r.at[n+1]+reachMemory {
		n++
	}
	return n
}

// since reports whether a witness answered a request that was sent at or after
// t.
func (r *witnessHistory) since(t time.Duration) bool { return r.good && r.last >= t }

// needsWitness reports whether a claim needs an answer from a witness.
func (c *Core) needsWitness() bool { return c.cfg.Quorum == Witness && c.cfg.Witnesses > 0 }

// noWitness reports whether no witness has answered for some time.
func (c *Core) noWitness() bool {
	return c.needsWitness() && c.witnessReplies.known && c.witnessReplies.best() == 0
}

// witnessOverdue is more than the age of the last round with an answer, as long as a witness
// answers: rounds begin every second, and their result may take another one.
const witnessOverdue = 2100 * time.Millisecond

// receivesNothing reports whether all other directors and all witnesses are silent.
func (c *Core) receivesNothing() bool {
	r := &c.witnessReplies
	return c.needsWitness() && r.known && c.now > r.last+witnessOverdue && c.living() == 1
}

// ignores reports whether an advert must not count, because its sender holds a group and
// receives nothing, although a witness answers here. Probably no client reaches it either, but
// its adverts would prevent a takeover for ever. Without them, its VIPs are probed. After the
// takeover they count again, so that the end of the conflict is noticed.
func (c *Core) ignores(a *Advert) (is bool) {
	if a.Flags&ReceivesNothing == 0 || !c.witnessReplies.since(c.now-witnessOverdue) {
		return false
	}
	for _, s := range a.Groups {
		c.withGroup(s.ID, func(g *group) { is = is || s.State.Holds() && !g.state.Holds() })
	}
	return is
}

// witnessFrom returns since when the answer of a witness shows that the holder is gone, and not this
// director's own network: since its adverts stopped, or since its confirmations did.
func (g *group) witnessFrom() time.Duration {
	if overdue := g.confirmationOverdue(); g.probe.proofs.confirmedAt > 0 && g.probe.on && g.c.dueOrWake(overdue) {
		return overdue
	}
	return g.suspectAt
}

// reachesFewer reports whether fewer witnesses answer this director than p.
func (c *Core) reachesFewer(p *peer) bool { return c.witnessLead(p) < 0 }

// witnessLead returns how many more witnesses answer this director than p, or 0 if the numbers can't be compared.
func (c *Core) witnessLead(p *peer) int {
	if !c.comparesWitnesses() || c.cfg.Witnesses != int(p.adv.Witnesses) {
		return 0
	}
	return c.witnessReplies.best() - int(p.adv.Reach)
}

// comparesWitnesses is true with Majority, too: its votes show nothing about the other networks of a group.
func (c *Core) comparesWitnesses() bool {
	return c.cfg.Quorum != None && c.cfg.Witnesses > 0 && c.witnessReplies.known
}

// witnessPause is the longest pause between requests to witnesses that don't answer.
const witnessPause = 250 * time.Millisecond

// witnessBackoff returns the pause between requests that have been unanswered since from. It grows, because they may be ARP.
func (c *Core) witnessBackoff(from time.Duration) time.Duration {
	d := c.cfg.Timers.Burst
	if c.loss.on {
		from += quietAfter * d
	}
	for d < witnessPause && c.dueOrWake(from+d) {
		d *= 4
	}
	return min(d, witnessPause)
}

// driftingRound is the time between the rounds of a standby that reaches more witnesses than a holder. With a whole second,
// its pings can meet a rate limit at the same moment each time, and get every answer just before the holder's repeated pings.
const driftingRound = 954 * time.Millisecond

// askWitnesses sets the time between two rounds.
func (c *Core) askWitnesses() {
	every := c.urgentWitnessInterval()
	if every == 0 && slices.ContainsFunc(c.groups, (*group).holderReachesFewer) {
		every = driftingRound
	}
	if every != c.witnessInterval {
		c.witnessInterval = every
		c.do(AskWitnesses{Every: every})
	}
}

func (g *group) holderReachesFewer() bool {
	return g.otherHolder != nil && g.c.witnessLead(g.otherHolder) > 0
}

// urgentWitnessInterval returns a short time while a claim or the isolation check depends on the witnesses, and otherwise 0.
func (c *Core) urgentWitnessInterval() time.Duration {
	if !c.needsWitness() {
		return 0
	}
	every := time.Duration(0)
	for _, g := range c.groups {
		from := g.witnessFrom()
		if g.state.Holds() {
			from = g.isolation.at
		}
		if (g.state == Suspect || g.isolation.active) && !c.witnessReplies.since(from) {
			d := c.cfg.Timers.Burst
			if !g.state.Holds() || g.silent { // otherwise lost requests would make this director drop the VIPs
				d = c.witnessBackoff(from)
			}
			if every == 0 || d < every {
				every = d
			}
		}
	}
	return every
}
