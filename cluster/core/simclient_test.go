package core

import "time"

// client is a neighbor that sends to the MAC address in its ARP cache. On a sound network it never asks again by itself,
// which is the worst case.
type client struct {
	cache   *node // nil: it asks
	guessed bool  // two machines answered its last question, or one of which no other director can learn
	failing bool
	seenAt  time.Duration
	outage  time.Duration // in all, while the directors could have served
	stale   span          // a director is active, and the client sends to a machine without the VIPs
}

// announce sends gratuitous ARP at the times of package vip.
func (n *node) announce(g int) {
	n.addrs[g].burst++
	burst, epoch := n.addrs[g].burst, n.epoch
	tell := func() {
		if n.addrs[g].burst == burst && n.live(g) && n.core.groups[g].state == Active {
			n.w.clients[g].cache, n.w.clients[g].guessed = n, false
		}
	}
	tell()
	for _, d := range []int{20, 100, 300, 1000, 2000, 3500} {
		n.w.after(ms(d), func() { n.inProcess(epoch, tell) })
	}
}

func (n *node) answers(g int) bool { return n != nil && n.powered && !n.vm && n.addrs[g].present }

// resolve fills the cache. Of two active directors, either may be first.
func (c *client) resolve(w *world, g int) {
	c.guessed = false
	for _, n := range w.nodes {
		if !n.answers(g) {
			continue
		}
		c.guessed = c.cache != nil || w.check.divided && !n.runs()
		if c.cache == nil || n.live(g) && (!c.cache.live(g) || w.seed%2 == 0) {
			c.cache = n
		}
	}
}

func (k *check) seeClient(w *world, g int) {
	c := &w.clients[g]
	if c.failing {
		c.outage += w.now - c.seenAt
	}
	c.seenAt = w.now
	if k.divided || w.plan.loss > 0 || c.guessed && k.touched == w.now {
		c.cache = nil // announcements may not arrive, and the directors may know nothing of each other
	}
	if c.cache == nil {
		c.resolve(w, g)
	}
	var active *node
	for _, n := range w.nodes {
		if n.live(g) && n.core.groups[g].state == Active {
			active = n
		}
	}
	if k.asksOften && active != nil {
		for _, n := range w.nodes {
			if n.core == nil && n.answers(g) {
				c.cache = n // the kernel of a killed process answers first
			}
		}
	}
	served := c.cache.answers(g)
	c.failing = !served && w.couldServe()
	if k.gentle && !served {
		k.fail(w, "a client of %s fails, although nothing was broken", w.groups[g])
	}
	stale := !served && active != nil
	if stale && !c.stale.is {
		c.stale.at = w.now
	}
	if c.stale.is = stale; stale && w.now-c.stale.at > sum(w.plan.timers, waitAnnounce, waitVote) {
		k.fail(w, "%s holds %s, but a client has sent to %s for %s", active.name, w.groups[g], c.cache.name, w.now-c.stale.at)
	}
}

// couldServe reports whether enough directors run for the quorum, and one of them has no fault.
func (w *world) couldServe() bool {
	running, able := 0, false
	for _, n := range w.nodes {
		if n.runs() && !n.core.stopRequested {
			running++
			able = able || n.table && !n.fault
		}
	}
	return able && (w.plan.quorum != Majority || running > w.plan.n/2)
}

// command is a failover whose answers are compared with what happens.
type command struct {
	Failover
	missing int // answers
}

func (n *node) command(f Failover) {
	if !n.runs() {
		return
	}
	w, c := n.w, &command{Failover: f, missing: 1}
	if f.Group == "" {
		c.missing = len(w.groups)
	}
	n.later(operationLimit+n.core.cfg.ObserveTimeout+ms(100), func() {
		if c.missing != 0 && n.undisturbed() {
			w.check.fail(w, "%s: a failover lacks %d answers", n.name, c.missing)
		}
	})
	f.ID = c
	n.step(f)
}

// undisturbed reports whether the process has never stood still, so that what it knows is recent.
func (n *node) undisturbed() bool { return !n.paused && !n.w.plan.replay }

func (k *check) answer(n *node, a Answer) {
	c, ok := a.ID.(*command)
	if !ok {
		return
	}
	c.missing--
	w, g := n.w, n.group(a.Group)
	skipped := c.From != "" && a.From == ""
	for _, o := range w.nodes {
		holds := o.core != nil && o.core.groups[g].state.Holds()
		lately := w.now-k.heldAt[g][o.i] <= w.plan.timers.Dead || w.plan.loss > 0 || !n.undisturbed()
		switch {
		case !a.OK && k.gentle && o.name == c.To && o.live(g) && a.Reason.Text == "timed out":
			k.fail(w, "%s says that the move to %s timed out, but it holds %s", n.name, o.name, a.Group)
		case !a.OK || skipped || o.name != a.Reason.Node:
		case c.To != "" && c.To != o.name:
			k.fail(w, "%s reports success, but %s went to %s instead of %s", n.name, a.Group, o.name, c.To)
		case a.From == o.name:
			k.fail(w, "%s reports success, but %s has stayed on %s", n.name, a.Group, o.name)
		case !holds && !lately:
			k.fail(w, "%s reports that %s holds %s, but it doesn't", n.name, o.name, a.Group)
		}
	}
}
