package core

import (
	"cmp"
	"slices"
	"time"
)

// Restart says that the process is about to end, and to leave its VIPs to the next one. It then begins no move whose
// clients it would have to watch.
type Restart struct{}

func (Restart) apply(c *Core) { c.restarting = true }

// Memory is what a process leaves to the next one, until the machine reboots. The zero value means that nothing is known.
type Memory struct {
	// Promise is the longest time for which another director may rely on a vote or a confirmation of the process.
	Promise time.Duration `json:"promise,omitempty"`
	// Choices has the pinned groups, by name.
	Choices map[string]*Choice `json:"choices,omitempty"`
}

func (c *Core) memory() Memory {
	m := Memory{Promise: c.promise()}
	for _, g := range c.groups {
		if !g.pinned {
			continue
		}
		if m.Choices == nil {
			m.Choices = map[string]*Choice{}
		}
		m.Choices[g.name] = g.choice
	}
	return m
}

// promise returns Memory.Promise. It includes the promises of the earlier process while they last.
func (c *Core) promise() time.Duration {
	longest := c.cfg.Timers.Dead
	for _, p := range c.peers {
		longest = max(longest, c.dead(p))
	}
	switch {
	case c.now >= c.earlierPromisesEnd():
		return longest
	case c.cfg.Earlier.Promise == 0:
		return 0
	}
	return max(longest, c.cfg.Earlier.Promise)
}

func (c *Core) earlierPromisesEnd() time.Duration {
	return c.startedAt + cmp.Or(c.cfg.Earlier.Promise, c.cfg.StartHold)
}

// boundByEarlierProcess reports whether a director other than the candidate may still rely on an earlier process of this
// one. If the adverts of all directors are current, they show who does: a holder, see boundToHolder, or one that collects votes.
func (g *group) boundByEarlierProcess(candidate string) bool {
	c := g.c
	if c.dueOrWake(c.earlierPromisesEnd()) {
		return false
	}
	return !c.complete() || slices.ContainsFunc(c.peers, func(p *peer) bool {
		s := p.group(g.id)
		return s != nil && s.State == Voting && p.name != candidate
	})
}

// adoptAt returns until when this director listens before it adopts the VIPs of its earlier process.
// That process may have had a faster profile, whose VIPs would not outlast the wait of a slower one.
func (g *group) adoptAt(quorum bool) time.Duration {
	c := g.c
	listenedAt := func(t Timers) time.Duration {
		if quorum { // the votes of the earlier process must have expired
			return c.startedAt + max(2*t.Interval, t.Dead, t.MajorityDead)
		}
		return c.startedAt + 2*t.Interval
	}
	own := listenedAt(c.cfg.Timers)
	if quorum && c.cfg.Earlier.Promise == 0 {
		return own // boundByEarlierProcess doesn't guard this claim
	}
	return min(own, max(listenedAt(Standard), g.leftoversEnd-Standard.Lifetime))
}

// startMargin is how long a new process may take until it receives messages.
const startMargin = 500 * time.Millisecond

// listenedAfterRestart reports whether a holder would have been heard by now. After a boot that takes StartHold, because
// the network and the other directors may be starting, too. So it does if nothing would show that this director is cut off.
func (c *Core) listenedAfterRestart() bool {
	promise := c.cfg.Earlier.Promise
	networkTested := c.needsWitness() || c.cfg.Quorum == Majority || len(c.peers) > 0
	return promise > 0 && networkTested && c.dueOrWake(c.startedAt+promise+startMargin)
}

// mayElectEarly is false after a boot: if the holder died within StartHold, this director could not vote for a successor.
func (c *Core) mayElectEarly() bool { return c.cfg.Earlier.Promise > 0 && c.complete() }
