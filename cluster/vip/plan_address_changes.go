package vip

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Op is the operation of a step.
type Op uint8

// The operations. Plan determines their order.
const (
	Add     Op = iota + 1 // add an address; fails if it exists
	Change                // set a new lifetime for an address that ipvsd added
	Delete                // remove an address that ipvsd added
	Promote               // keep the subnet's other addresses when the following Delete removes the primary one
)

// Step is one change of the machine's addresses. Its printed form is the
// equivalent command line.
type Step struct {
	Op        Op
	Addr      netip.Prefix
	Interface string
	Seconds   uint32 // valid lifetime for Add and Change, or NoExpiry

	CustomLabel string // replaces the usual one
	PrefixRoute bool   // the kernel has a route to the subnet while this is its primary address
}

// String returns the step as an iproute2 command line, for example "ip addr add
// 192.0.2.10/32 dev eth0 label eth0:vip metric 7760240 noprefixroute".
func (s Step) String() string {
	switch s.Op {
	case Promote:
		return fmt.Sprintf("sysctl -w net/ipv4/conf/%s/promote_secondaries=1", s.Interface)
	case Delete:
		return fmt.Sprintf("ip addr del %s dev %s", s.Addr, s.Interface)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "ip addr %s %s dev %s", map[Op]string{Add: "add", Change: "change"}[s.Op], s.Addr, s.Interface)
	if l := s.Label(); l != "" {
		fmt.Fprintf(&b, " label %s", l)
	}
	fmt.Fprintf(&b, " metric %d", Mark)
	if s.Seconds != NoExpiry || s.preferred() != NoExpiry || s.Op == Change {
		fmt.Fprintf(&b, " valid_lft %s preferred_lft %s", lifetime(s.Seconds), lifetime(s.preferred()))
	}
	if s.Addr.Addr().Is6() {
		b.WriteString(" nodad")
	}
	if s.noPrefixRoute() {
		b.WriteString(" noprefixroute")
	}
	return b.String()
}

// Loopback is the name of the loopback interface.
const Loopback = "lo"

// announced reports whether a routing daemon is to announce the address. It must
// then lack the flag noprefixroute, because FRR ignores addresses with this flag
// since version 10. A single address has no subnet whose route would do harm.
func (s Step) announced() bool { return s.Interface == Loopback && s.Addr.IsSingleIP() }

func (s Step) noPrefixRoute() bool { return !s.PrefixRoute && !s.announced() }

// doing describes the step, for the beginning of an error message.
func (s Step) doing() string {
	switch s.Op {
	case Promote:
		return fmt.Sprintf("set promote_secondaries for %s on %s", s.Addr, s.Interface)
	case Delete:
		return fmt.Sprintf("remove %s from %s", s.Addr, s.Interface)
	case Change:
		return fmt.Sprintf("renew %s on %s", s.Addr, s.Interface)
	}
	return fmt.Sprintf("add %s to %s", s.Addr, s.Interface)
}

// Label returns the name that old tools such as ifconfig show for an IPv4
// address. It is empty if it would exceed the kernel's limit of 15 characters.
func (s Step) Label() string {
	l := cmp.Or(s.CustomLabel, s.Interface+":vip")
	if s.Addr.Addr().Is6() || len(l) > 15 {
		return ""
	}
	return l
}

// preferred returns the preferred lifetime in seconds. An IPv6 VIP is
// deprecated from the start. Otherwise its long prefix would make it the
// preferred source address (RFC 6724 rule 8) for this machine's own
// connections, and real servers that also hold the VIP would send their answers
// to health checks to themselves.
func (s Step) preferred() uint32 {
	if s.Addr.Addr().Is6() {
		return 0
	}
	return s.Seconds
}

func lifetime(seconds uint32) string {
	if seconds == NoExpiry {
		return "forever"
	}
	return fmt.Sprint(seconds)
}

// Plan returns the steps that lead from the addresses held to those wanted. It
// changes and removes only addresses that ipvsd added.
//
// Unwanted addresses are removed first: giving up an address must never wait
// for adding another. Then follow the steps for each wanted address in turn. If
// an address is on the wrong interface, it is added to the new one before it is
// removed from the old one, so that it is always held.
func Plan(have []Held, want []Want) []Step {
	wanted := make(map[netip.Addr]bool, len(want))
	for _, w := range want {
		wanted[w.Addr.Addr()] = true
	}
	var steps []Step
	for _, h := range have {
		if h.Managed && !wanted[h.Addr.Addr()] {
			steps = append(steps, remove(have, want, h)...)
		}
	}
	for _, w := range want {
		steps = append(steps, place(have, want, w)...)
	}
	return steps
}

func place(have []Held, want []Want, w Want) []Step {
	var before, after []Step
	inPlace := false
	for _, h := range have {
		switch {
		case !h.Managed || h.Addr.Addr() != w.Addr.Addr():
		case h.Interface == w.Interface && h.Addr == w.Addr:
			inPlace = true
			if (h.Seconds == NoExpiry) != (w.Lifetime <= 0) {
				before = append(before, change(w))
			}
		case h.Interface == w.Interface && h.Addr.Addr().Is6():
			// The kernel allows an IPv6 address only once per interface,
			// whatever its prefix, so the old one must be removed first.
			before = append(before, remove(have, want, h)...)
		default:
			after = append(after, remove(have, want, h)...)
		}
	}
	if _, foreign := Foreign(have, w); !inPlace && !foreign {
		before = append(before, add(ownAddresses(have, w.Interface, w.Addr.Addr().Is6()), w))
	}
	return append(before, after...)
}

// Renewals returns the steps that renew the lifetimes of held addresses.
func Renewals(have []Held, want []Want) []Step {
	var steps []Step
	for _, w := range want {
		if w.Lifetime > 0 && holds(have, w) {
			steps = append(steps, change(w))
		}
	}
	return steps
}

// Foreign returns the host's own address that makes adding w unnecessary, if
// there is one. An address on the loopback interface counts only if w is for
// the loopback interface: a real server that is also a director has the VIP
// there, and answers no ARP requests for it.
func Foreign(have []Held, w Want) (Held, bool) {
	for _, h := range have {
		if !h.Managed && h.Addr.Addr() == w.Addr.Addr() && (!h.Loopback || h.Interface == w.Interface) {
			return h, true
		}
	}
	return Held{}, false
}

func holds(have []Held, w Want) bool {
	return slices.ContainsFunc(have, func(h Held) bool { return h.Managed && h.Addr == w.Addr && h.Interface == w.Interface })
}

func change(w Want) Step {
	return Step{Op: Change, Addr: w.Addr, Interface: w.Interface, Seconds: w.seconds(), CustomLabel: w.Label}
}

// remove returns the steps that remove h. When the kernel removes the primary
// IPv4 address of a subnet, it also removes all other addresses of that subnet,
// including the host's own, unless promote_secondaries is set.
func remove(have []Held, want []Want, h Held) []Step {
	del := Step{Op: Delete, Addr: h.Addr, Interface: h.Interface}
	if !h.Addr.Addr().Is4() || h.Secondary {
		return []Step{del}
	}
	same := func(name string, p netip.Prefix) bool {
		return name == h.Interface && p != h.Addr && p.Masked() == h.Addr.Masked()
	}
	if slices.ContainsFunc(have, func(o Held) bool { return o.Secondary && same(o.Interface, o.Addr) }) ||
		slices.ContainsFunc(want, func(w Want) bool { return same(w.Interface, w.Addr) }) {
		return []Step{{Op: Promote, Addr: h.Addr, Interface: h.Interface}, del}
	}
	return []Step{del}
}
