package core

import "time"

// The causes for which two machines may answer for a VIP, and for how long. The simulator excuses no other.
var (
	overlapHandover  = wait{"a handover whose messages are lost", 2030, 2030, 2030}
	overlapNoProcess = wait{"a process is killed, hangs or restarts, and its kernel keeps the VIPs", 4000, 4000, 7000}
	overlapAlone     = wait{"the same if that process knew of no other director", 62000, 62000, 62000}
	overlapPause     = wait{"with `majority`: a machine resumes whose clock stood still", 340, 260, 3000}
	overlapOldOrder  = wait{"after that, if it has begun a handover for an old `ipvsd failover`", 2030, 2030, 2030}
	overlapConflict  = wait{"without `majority`: a partition, and this time after its end", 300, 75, 1500}
)

// dualHolding is why two machines both answer for a group.
type dualHolding struct {
	cause *wait // nil: they don't
	since time.Duration
}

// seeDual fails if two machines answer for a group without a cause, or for longer than their cause permits.
func (k *check) seeDual(w *world, g int) {
	for i, a := range w.nodes {
		for _, b := range w.nodes[i+1:] {
			d := &k.dual[g][a.i*len(w.nodes)+b.i]
			var cause *wait
			if a.answers(g) && b.answers(g) {
				if cause = w.overlapCause(a, b, g); cause == nil {
					k.fail(w, "%s and %s both hold %s", a.name, b.name, w.groups[g])
				}
			}
			partitioned := cause == &overlapConflict && k.comp[a.i] != k.comp[b.i]
			switch lasted := w.now - d.since; {
			case partitioned:
				*d = dualHolding{}
			case cause != d.cause:
				if d.cause == &overlapConflict {
					k.worst.dual = max(k.worst.dual, lasted)
					k.worst.dualTotal += lasted
				}
				*d = dualHolding{cause, w.now}
			case cause != nil && lasted > w.overlapLimit(cause):
				k.fail(w, "%s and %s both hold %s for %s (%s)", a.name, b.name, w.groups[g], lasted, cause.what)
			}
		}
	}
}

// overlapCause returns why two machines may both have a group, or nil.
func (w *world) overlapCause(a, b *node, g int) *wait {
	either := func(is func(n, other *node) bool) bool { return is(a, b) || is(b, a) }
	switch {
	case either(func(n, _ *node) bool { return !n.live(g) && n.addrs[g].alone }):
		return &overlapAlone
	case !a.live(g) || !b.live(g):
		return &overlapNoProcess
	case either(func(n, other *node) bool { return n.handsOver(other, g) }):
		return &overlapHandover
	case w.plan.quorum != Majority:
		return &overlapConflict
	case either(func(n, _ *node) bool { return n.woke > 0 && w.now <= n.woke+w.overlapLimit(&overlapPause) }):
		return &overlapPause
	case either(func(n, other *node) bool { return n.offersAfterPause(other, g) }):
		return &overlapOldOrder
	}
	return nil
}

// overlapLimit adds the delays of this world to the limit of a cause.
func (w *world) overlapLimit(cause *wait) time.Duration {
	p := &w.plan
	limit := sum(p.timers, *cause)
	if cause == &overlapPause {
		return limit
	}
	if cause == &overlapConflict && p.n == 2 {
		limit /= 3 // no third director has to pass the news on
	}
	if cause == &overlapConflict && p.loss > 0 {
		limit += 12 * p.timers.Interval
	}
	return limit + 2*p.delay + ms(5) + 3*p.slow
}

// handsOver reports whether n is still in a handover. With a majority, only a handover may have made the other one a holder.
func (n *node) handsOver(other *node, g int) bool {
	return n.core.groups[g].state == Releasing && (other.core.groups[g].planned || n.w.plan.quorum != Majority)
}

// offersAfterPause reports whether n has read an old failover request, and offers the group to a director that already holds it.
func (n *node) offersAfterPause(holder *node, g int) bool {
	h := n.core.groups[g].handover
	if n.woke == 0 || h == nil || h.to.name != holder.name {
		return false
	}
	return h.at+n.base+n.vmLost < n.woke+n.w.plan.timers.Dead
}
