package core

import (
	"slices"
	"time"
)

// The times of the profiles are safe if packets are lost or if processes wait for a
// processor, but not if both happens. A director that notices this takes more time
// for its decisions. TestFalseTakeovers shows the effect.
const (
	symptomWindow = time.Minute     // three symptoms within this time count …
	symptomMemory = 5 * time.Minute // … for this long

	quietAfterLoss = 4 * quietAfter         // replaces quietAfter while messages are lost
	deadAfterDelay = 700 * time.Millisecond // replaces Dead while confirmations are late
)

// symptom records whether something happens repeatedly.
type symptom struct {
	recent [2]time.Duration // until when the last two occurrences count, newest first
	until  time.Duration
	on     bool
}

func (s *symptom) add(now time.Duration) {
	if now < s.recent[1] {
		s.until = now + symptomMemory
	}
	s.recent = [2]time.Duration{now + symptomWindow, s.recent[0]}
}

// gaps counts the messages of a director that are missing.
type gaps struct {
	missing int
	lostAt  time.Duration // until then, they may still arrive: memberlist changes the order
	from    time.Duration // earlier gaps belong to an interruption
}

// detectLoss looks for gaps in the sequence numbers of p. With more than two
// directors, the missing messages may have been for another one.
func (c *Core) detectLoss(p *peer, seq uint64) {
	g := &p.gaps
	if c.directors() != 2 || p.maxSeq == 0 || c.now >= p.heard+c.dead(p) {
		*g = gaps{from: c.now + c.dead(p)}
	}
	if g.missing > 0 && c.now >= g.lostAt {
		g.missing = 0
		c.loss.add(c.now)
	}
	if g.missing == 0 {
		g.lostAt = c.now + c.cfg.Timers.Suspect
	}
	if seq < p.maxSeq {
		g.missing = max(g.missing-1, 0)
	} else if seq > p.maxSeq && c.now >= g.from {
		g.missing += int(seq - p.maxSeq - 1)
	}
}

// updateSymptoms counts each time that half of a lease has passed, and turns the
// longer times on and off.
func (c *Core) updateSymptoms() {
	late := slices.ContainsFunc(c.groups, func(g *group) bool { return g.unconfirmedFor(c.leaseTime() / 2) })
	if late && !c.confirmationLate && c.cfg.Timers.Dead < deadAfterDelay {
		c.delays.add(c.now)
	}
	c.confirmationLate = late
	c.noteCondition(&c.delays.on, c.now < c.delays.until, Reason{Code: LateConfirmations, Age: deadAfterDelay})
	c.noteCondition(&c.loss.on, c.now < c.loss.until, Reason{Code: PacketLoss, Age: (quietAfterLoss - quietAfter) * c.cfg.Timers.Burst})
	c.updateLease()
}

// ownDead returns the Dead of our adverts: for so long after one, the other
// directors don't replace this one.
func (c *Core) ownDead() time.Duration {
	if c.delays.on {
		return max(c.cfg.Timers.Dead, deadAfterDelay)
	}
	return c.cfg.Timers.Dead
}

// probesNeeded returns how many consecutive probes must remain unanswered.
func (c *Core) probesNeeded() int {
	if c.loss.on {
		return quietAfterLoss
	}
	return quietAfter
}
