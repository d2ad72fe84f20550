package core

import (
	"slices"
	"time"
)

// earlyStop is for how long after the start a stop waits until each group has a holder.
const earlyStop = 1200 * time.Millisecond

// beginStop begins a requested stop. The VIPs of an earlier process are adopted first, so that they can be handed over.
func (c *Core) beginStop() {
	if c.stopRequested && !c.stopping && !c.tooEarlyToStop(func(g *group) bool { return g.adopt }) {
		c.stopping, c.advertNow = true, true
	}
}

func (c *Core) tooEarlyToStop(unsettled func(*group) bool) bool {
	return c.directors() > 1 && slices.ContainsFunc(c.groups, unsettled) && !c.dueOrWake(c.startedAt+earlyStop)
}

const leaveRepeats = 3

// stop sends KindLeave once this director holds no group, and then reports
// Stopped.
func (c *Core) stop() {
	if !c.stopping || slices.ContainsFunc(c.groups, func(g *group) bool { return g.state.Holds() }) {
		return
	}
	if c.leavesSent == 0 && c.tooEarlyToStop(func(g *group) bool { return g.holder() == "" }) {
		return // the caller must know whether another director has the VIPs
	}
	if c.leavesSent > leaveRepeats || !c.dueOrWake(c.leaveAt) {
		return
	}
	if c.leavesSent == 0 {
		c.sendState(KindAdvert, "")
	}
	if c.leavesSent++; c.leavesSent > leaveRepeats {
		for _, g := range c.groups {
			g.failOperation("stopping")
		}
		c.do(Stopped{})
		return
	}
	c.do(Send{Message: c.message(KindLeave)})
	c.leaveAt = c.now + repeatInterval
	c.wakeAt(c.leaveAt)
}
