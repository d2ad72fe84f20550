package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

// heldGroups carries out the core's decisions about VIPs, and reports the results to it.
type heldGroups struct {
	*env
	ctx    context.Context
	host   host
	tasks  *sync.WaitGroup
	limit  time.Duration         // see Options.changeLimit
	wants  map[string][]vip.Want // by group, as in localNetwork
	change change

	leases    map[string]*lease       // by group
	leftovers map[string][]netip.Addr // by group: VIPs left by an earlier process, neither adopted nor dropped yet
	adoptable map[netip.Addr]string   // their groups, see reviewAdoption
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

	defenses int                // how often the core wants each claimed VIP to be announced
	defended map[netip.Addr]int // how often that was done since claimedAt

	contested map[netip.Addr]bool // the VIPs that were claimed since the last core.AfterStranger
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
	for a, group := range h.adoptable {
		if h.leases[group] == nil {
			o.Retain = append(o.Retain, a)
		}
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
func (h *heldGroups) adopt(f vip.KernelState, groups []Group, shared []vip.Want) {
	foreign := func(a netip.Addr) bool {
		return !slices.ContainsFunc(f.Held, func(held vip.Held) bool { return held.Managed && held.Addr.Addr() == a })
	}
	for _, g := range groups {
		if left := slices.DeleteFunc(addrsOf(g.Addresses), foreign); len(left) > 0 {
			h.leftovers[g.Name] = left
			h.push(core.AddressResult{Group: g.Name, Result: core.Leftover, Lifetime: shortestLifetime(f, left)})
		}
	}
	h.shared = shared
	if slices.ContainsFunc(f.Held, func(held vip.Held) bool { return held.Managed }) {
		_, _ = h.apply(h.order(), h.limit)
	}
}

// shortestLifetime returns the time until the kernel removes the first of these addresses.
func shortestLifetime(f vip.KernelState, addrs []netip.Addr) time.Duration {
	seconds := uint32(vip.NoExpiry)
	for _, held := range f.Held {
		if slices.Contains(addrs, held.Addr.Addr()) {
			seconds = min(seconds, held.Seconds)
		}
	}
	return time.Duration(seconds) * time.Second
}

// removeAll removes the VIPs of all groups.
func (h *heldGroups) removeAll() {
	clear(h.leases)
	clear(h.leftovers)
	clear(h.adoptable)
	h.shared = nil
	if _, err := h.apply(h.order(), h.limit); err != nil {
		h.log.Error("cannot remove the VIPs; the kernel removes them when their lifetime ends", "err", err)
	}
}

func (h *heldGroups) removeAddresses(actions []core.Action) {
	var gone []netip.Addr
	handed := true // successors have all of them
	for _, a := range actions {
		if d, ok := a.(core.Drop); ok {
			handed = handed && slices.ContainsFunc(actions, func(a core.Action) bool {
				t, ok := a.(core.Transition)
				return ok && t.Group == d.Group && t.Reason.Code == core.SuccessorHas
			})
			gone = slices.Concat(gone, h.addrs(d.Group), h.leftovers[d.Group])
			delete(h.leases, d.Group)
			delete(h.leftovers, d.Group)
		}
	}
	if len(gone) == 0 {
		return
	}
	o := h.order()
	o.Drop = gone
	if handed {
		_, _ = h.apply(o, handedLimit)
	} else if _, err := h.apply(o, kernelLimit); err != nil { // a longer silence would cost the other groups
		h.log.Error("cannot remove VIPs", "addresses", gone, "err", err)
	}
}

// addAddresses adds or renews the VIPs of all groups that the core holds, in
// one batch. finishChange reports the result to the core.
func (h *heldGroups) addAddresses(actions []core.Action) {
	var granted []netip.Addr
	var groups []string
	busy := h.change.done != nil // with the same VIPs
	for _, a := range actions {
		hold, ok := a.(core.Hold)
		if !ok {
			continue
		}
		le := h.leases[hold.Group]
		if le == nil {
			le = &lease{renewedAt: time.Now(), contested: map[netip.Addr]bool{}}
			h.leases[hold.Group] = le
			delete(h.leftovers, hold.Group)
		}
		busy = busy && slices.Contains(h.change.groups, hold.Group) && le.lifetime == hold.Lifetime &&
			slices.Equal(le.wants, h.wants[hold.Group])
		le.wants, le.lifetime = h.wants[hold.Group], hold.Lifetime
		granted = append(granted, addrsOf(le.wants)...)
		groups = append(groups, hold.Group)
	}
	if len(groups) == 0 {
		return
	}
	o := h.order()
	o.Granted = granted
	if !busy {
		h.startChange(o, groups...)
		return
	}
	h.extendChange(o)
	for _, name := range groups {
		h.reportSlow(name)
	}
}

// reportSlow handles a renewal that is due before the last change of a group's VIPs is finished.
func (h *heldGroups) reportSlow(group string) {
	le := h.leases[group]
	limit, waited := h.limit, time.Since(le.renewedAt)
	if le.up {
		limit = le.lifetime * 3 / 4 // a handover needs the rest of the lifetime
	}
	if waited >= limit {
		h.push(core.AddressResult{Group: group, Result: core.Failed, Text: tooSlow(limit).Error()})
	} else if le.up && waited >= le.lifetime/4 {
		h.warnOnce("renewing the lifetime of the VIPs is slow", "group", group)
	}
}

// muteAnnouncements stops or resumes the announcements of a group's VIPs.
func (h *heldGroups) muteAnnouncements(group string, silent bool) {
	le := h.leases[group]
	if le == nil || le.silent == silent {
		return
	}
	le.silent = silent
	h.startChange(h.order())
}

// report reports the result of a Hold to the core. It does not report
// successful renewals.
func (h *heldGroups) report(group string, statuses []vip.Status) {
	le := h.leases[group]
	byAddr := statusesByAddr(statuses)
	h.reviewRenewal(group, byAddr)
	var up, told time.Time
	var err error
	for _, w := range le.wants {
		s := byAddr[w.Addr]
		switch {
		case err != nil:
		case s.State == "":
			err = fmt.Errorf("the state of VIP %s is unknown", w.Addr)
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
	case h.ctx.Err() != nil:
	case len(le.wants) == 0:
		h.push(core.AddressResult{Group: group, Result: core.Failed, Text: "no interface found for the group's VIPs"})
	case err != nil:
		h.push(core.AddressResult{Group: group, Result: core.Failed, Text: err.Error()})
	case !le.up:
		le.up = true
		in := core.AddressResult{Group: group, Result: core.Up, AddressUp: h.at(up), Announced: h.now()}
		if !told.IsZero() {
			in.Announced = h.at(told)
		}
		h.push(in)
	}
}

// reviewRenewal reports a group whose renewals have failed for three quarters of the lifetime.
func (h *heldGroups) reviewRenewal(group string, statuses map[netip.Prefix]vip.Status) {
	le := h.leases[group]
	i := slices.IndexFunc(le.wants, func(w vip.Want) bool { return statuses[w.Addr].Unrenewed })
	if i < 0 {
		le.renewedAt = time.Now()
		return
	}
	quarter := le.lifetime / 4 // between renewals, which may end a little early or late
	if time.Since(le.renewedAt).Round(quarter) >= 3*quarter {
		text := "cannot renew the lifetime: " + statuses[le.wants[i].Addr].Err
		h.push(core.AddressResult{Group: group, Result: core.Expiring, Text: text})
	}
}

func statusesByAddr(statuses []vip.Status) map[netip.Prefix]vip.Status {
	m := make(map[netip.Prefix]vip.Status, len(statuses))
	for _, s := range statuses {
		m[s.Addr] = s
	}
	return m
}

// check reports the groups with a VIP that was up, is gone and could not be restored. It returns those with a VIP that
// was restored.
func (h *heldGroups) check(statuses []vip.Status) (restored []string) {
	byAddr := statusesByAddr(statuses)
	for _, name := range sortedKeys(h.leases) {
		le, repaired := h.leases[name], 0
		for _, w := range le.wants {
			repaired += byAddr[w.Addr].Repaired
		}
		if repaired > le.repaired && !le.silent {
			restored = append(restored, name)
		}
		le.repaired = repaired
		for _, w := range le.wants {
			s := byAddr[w.Addr]
			if le.up && (s.State == vip.Failed || s.State == vip.Expired || s.State == vip.Own) {
				h.log.Error("VIP lost", "group", name, "address", w.Addr, "state", s.State, "err", s.Err)
				h.push(core.AddressResult{Group: name, Result: core.Lost, Text: s.Err})
				break
			}
		}
	}
	return restored
}

// relocateAddresses sets the interfaces of the VIPs, and moves those that are held if theirs have changed.
func (h *heldGroups) relocateAddresses(wants map[string][]vip.Want) {
	h.wants = wants
	moved := false
	for name, le := range h.leases {
		if to := h.wants[name]; len(to) > 0 && !slices.Equal(to, le.wants) {
			le.wants, moved = to, true
		}
	}
	if !moved {
		return
	}
	o := h.order()
	o.Granted = addrsOf(o.Wants)
	h.startChange(o, sortedKeys(h.leases)...)
}
