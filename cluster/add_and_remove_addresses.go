package cluster

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

type heldGroups struct {
	leases    map[string]*lease       // by group
	leftovers map[string][]netip.Addr // by group: VIPs left by an earlier process, neither adopted nor dropped yet
	shared    []vip.Want              // the VIPs of shared groups
}

type lease struct {
	wants     []vip.Want
	lifetime  time.Duration
	up        bool          // the core knows that the VIPs are up
	renewedAt time.Time     // when the kernel last applied an order, or when the lease began
	claimedAt time.Duration // when the core last received an announcement of another machine; 0: never
	repaired  int           // the sum of Status.Repaired of the VIPs
	silent    bool          // not announced: the group is being handed over, and the successor is about to announce the VIPs

	defended map[netip.Addr]bool // the VIPs that were announced since claimedAt; nil: the core wants no defense
}

func newHeldGroups() heldGroups {
	return heldGroups{leases: make(map[string]*lease), leftovers: make(map[string][]netip.Addr)}
}

// addrs returns the VIPs of a group that is held.
func (h *heldGroups) addrs(group string) []netip.Addr {
	if l := h.leases[group]; l != nil {
		return addrsOf(l.wants)
	}
	return nil
}

// order returns all VIPs to hold, sorted by group.
func (h *heldGroups) order() vip.Order {
	o := vip.Order{Granted: []netip.Addr{}}
	for _, name := range sortedKeys(h.leases) {
		for _, w := range h.leases[name].wants {
			w.Lifetime, w.Muted, w.Probe = h.leases[name].lifetime, h.leases[name].silent, false
			o.Wants = append(o.Wants, w)
		}
	}
	for _, name := range sortedKeys(h.leftovers) {
		o.Retain = append(o.Retain, h.leftovers[name]...)
	}
	o.Wants = append(o.Wants, h.shared...)
	return o
}

func addrsOf(wants []vip.Want) []netip.Addr {
	var out []netip.Addr
	for _, w := range wants {
		out = append(out, w.Addr.Addr())
	}
	return out
}

// adopt finds the VIPs that an earlier process left. It removes those that
// belong to no group.
func (l *loop) adopt(f vip.KernelState) {
	foreign := func(a netip.Addr) bool {
		return !slices.ContainsFunc(f.Held, func(h vip.Held) bool { return h.Managed && h.Addr.Addr() == a })
	}
	for _, g := range l.opts.Groups {
		if left := slices.DeleteFunc(addrsOf(g.Addresses), foreign); len(left) > 0 {
			l.holding.leftovers[g.Name] = left
			l.push(core.AddressResult{Group: g.Name, Result: core.Leftover})
		}
	}
	l.shared.adopt(f)
	l.holding.shared = l.shared.wants()
	if slices.ContainsFunc(f.Held, func(h vip.Held) bool { return h.Managed }) {
		_, _ = l.apply(l.holding.order(), l.opts.changeLimit())
	}
}

func (l *loop) removeAddresses(actions []core.Action) {
	var gone []netip.Addr
	handed := true // successors have all of them
	for _, a := range actions {
		if d, ok := a.(core.Drop); ok {
			handed = handed && slices.ContainsFunc(actions, func(a core.Action) bool {
				t, ok := a.(core.Transition)
				return ok && t.Group == d.Group && t.Reason.Code == core.SuccessorHas
			})
			gone = slices.Concat(gone, l.holding.addrs(d.Group), l.holding.leftovers[d.Group])
			delete(l.holding.leases, d.Group)
			delete(l.holding.leftovers, d.Group)
		}
	}
	if len(gone) == 0 {
		return
	}
	o := l.holding.order()
	o.Drop = gone
	if handed {
		_, _ = l.apply(o, handedLimit)
	} else if _, err := l.apply(o, kernelLimit); err != nil { // a longer silence would cost the other groups
		l.log.Error("removing addresses failed", "addresses", gone, "err", err)
	}
}

// addAddresses adds or renews the VIPs of all groups that the core holds, in
// one batch. finishChange reports the result to the core.
func (l *loop) addAddresses(actions []core.Action) {
	var granted []netip.Addr
	var groups []string
	busy := l.change.done != nil // with the same VIPs
	for _, a := range actions {
		h, ok := a.(core.Hold)
		if !ok {
			continue
		}
		le := l.holding.leases[h.Group]
		if le == nil {
			le = &lease{renewedAt: time.Now()}
			l.holding.leases[h.Group] = le
			delete(l.holding.leftovers, h.Group)
		}
		busy = busy && slices.Contains(l.change.groups, h.Group) && le.lifetime == h.Lifetime &&
			slices.Equal(le.wants, l.network.wants[h.Group])
		le.wants, le.lifetime = l.network.wants[h.Group], h.Lifetime
		granted = append(granted, addrsOf(le.wants)...)
		groups = append(groups, h.Group)
	}
	if len(groups) == 0 {
		return
	}
	o := l.holding.order()
	o.Granted = granted
	if !busy {
		l.startChange(o, groups...)
		return
	}
	l.extendChange(o)
	for _, name := range groups {
		l.reportSlow(name)
	}
}

// reportSlow handles a renewal that is due before the last change of a group's VIPs is finished.
func (l *loop) reportSlow(group string) {
	le := l.holding.leases[group]
	limit, waited := l.opts.changeLimit(), time.Since(le.renewedAt)
	if le.up {
		limit = le.lifetime * 3 / 4 // a handover needs the rest of the lifetime
	}
	if waited >= limit {
		l.push(core.AddressResult{Group: group, Result: core.Failed, Text: tooSlow(limit).Error()})
	} else if le.up && waited >= le.lifetime/4 {
		l.warnOnce("renewing addresses is slow", "group", group)
	}
}

// muteAnnouncements stops or resumes the announcements of a group's VIPs.
func (l *loop) muteAnnouncements(group string, silent bool) {
	le := l.holding.leases[group]
	if le == nil || le.silent == silent {
		return
	}
	le.silent = silent
	l.startChange(l.holding.order())
}

// report reports the result of a Hold to the core. It does not report
// successful renewals.
func (l *loop) report(group string, statuses []vip.Status) {
	le := l.holding.leases[group]
	le.renewedAt = time.Now()
	var up, told time.Time
	var err error
	byAddr := statusesByAddr(statuses)
	for _, w := range le.wants {
		s := byAddr[w.Addr]
		switch {
		case err != nil:
		case s.State == "":
			err = fmt.Errorf("%s: unknown", w.Addr)
		case s.State == vip.Own:
			err = fmt.Errorf("%s was added to %s by the host's own configuration, not by ipvsd", w.Addr.Addr(), s.Interface)
		case s.State != vip.Holding:
			err = fmt.Errorf("%s", cmp.Or(s.Err, string(s.State)))
		}
		if s.Up.After(up) {
			up = s.Up
		}
		if told.IsZero() || !s.AnnouncedAt.IsZero() && s.AnnouncedAt.Before(told) {
			told = s.AnnouncedAt
		}
	}
	switch {
	case l.ctx.Err() != nil:
	case len(le.wants) == 0:
		l.push(core.AddressResult{Group: group, Result: core.Failed, Text: "no interface found for its addresses"})
	case err != nil:
		l.push(core.AddressResult{Group: group, Result: core.Failed, Text: err.Error()})
	case !le.up:
		le.up = true
		in := core.AddressResult{Group: group, Result: core.Up, AddressUp: l.at(up), Announced: l.now()}
		if !told.IsZero() {
			in.Announced = l.at(told)
		}
		l.push(in)
	}
}

func statusesByAddr(statuses []vip.Status) map[netip.Prefix]vip.Status {
	m := make(map[netip.Prefix]vip.Status, len(statuses))
	for _, s := range statuses {
		m[s.Addr] = s
	}
	return m
}

// checkAddresses checks whether a VIP that was up is gone and could not be
// restored.
func (l *loop) checkAddresses() {
	l.dirty = true
	statuses := l.host.Snapshot()
	l.shared.setUp(statuses)
	byAddr := statusesByAddr(statuses)
	for _, name := range sortedKeys(l.holding.leases) {
		le := l.holding.leases[name]
		l.afterRepair(name, statuses)
		for _, w := range le.wants {
			s := byAddr[w.Addr]
			if le.up && (s.State == vip.Failed || s.State == vip.Expired || s.State == vip.Own) {
				l.log.Error("virtual address lost", "group", name, "address", w.Addr, "state", s.State, "err", s.Err)
				l.push(core.AddressResult{Group: name, Result: core.Lost, Text: s.Err})
				break
			}
		}
	}
	l.flush()
}

// afterRepair calls the hook of the active director again if a VIP of the group was restored. With the VIP, the kernel has
// removed the routes that the hook may have added for it.
func (l *loop) afterRepair(group string, statuses []vip.Status) {
	le, repaired := l.holding.leases[group], 0
	for _, s := range statuses {
		if l.network.groups[s.Addr.Addr()] == group {
			repaired += s.Repaired
		}
	}
	before := le.repaired
	if le.repaired = repaired; repaired <= before || le.silent || l.opts.OnRoleChange == nil {
		return
	}
	e := RoleChange{
		Group: group, From: Active, To: Active, Time: time.Now(), Holder: l.opts.Core.Name,
		Reason: "another program removed an address, and it was restored",
	}
	for _, g := range l.core.Status().Groups {
		if g.Name == group {
			e.Term = g.Term
		}
	}
	l.opts.OnRoleChange(e)
}

// relocateAddresses moves held VIPs if their interfaces have changed.
func (l *loop) relocateAddresses() {
	moved := false
	for name, le := range l.holding.leases {
		if to := l.network.wants[name]; len(to) > 0 && !slices.Equal(to, le.wants) {
			le.wants, moved = to, true
		}
	}
	if !moved {
		return
	}
	o := l.holding.order()
	o.Granted = addrsOf(o.Wants)
	l.startChange(o, sortedKeys(l.holding.leases)...)
}
