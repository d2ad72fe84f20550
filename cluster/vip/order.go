package vip

import (
	"fmt"
	"net/netip"
	"slices"
)

// The kernel keeps the IPv4 addresses of an interface in the order in which they came. The first one of a subnet is its
// primary address: it has the subnet's route and is the source of connections, and the others are removed with it. The
// first one of the interface is the source where no subnet decides. A VIP gets into these places when a network manager
// removes the machine's own address and adds it again.

// ownAddresses returns the addresses on an interface that ipvsd did not add, except link-local ones.
func ownAddresses(have []Held, name string, ipv6 bool) (own []Held) {
	for _, h := range have {
		if a := h.Addr.Addr(); !h.Managed && h.Interface == name && a.Is6() == ipv6 && !a.IsLinkLocalUnicast() {
			own = append(own, h)
		}
	}
	return own
}

// add returns the step that adds a VIP beside the own addresses of its interface.
//
// An IPv4 VIP has the kernel's route to its subnet. While the VIP is the primary address, an own address gets no route
// from the kernel, and the network manager could not add its default route. Beside an own subnet of another size that can't
// happen, and the VIP's route would make it the source of connections.
//
// An IPv6 VIP never has this route: with each renewal the kernel would replace the route of the own address.
func add(own []Held, w Want) Step {
	s := Step{Op: Add, Addr: w.Addr, Interface: w.Interface, Seconds: w.seconds(), CustomLabel: w.Label}
	overlaps := func(h Held) bool { return h.Addr.Overlaps(w.Addr) }
	s.PrefixRoute = w.Addr.Addr().Is4() && !w.Addr.IsSingleIP() && w.Interface != Loopback &&
		(inSubnet(own, w.Addr) || !slices.ContainsFunc(own, overlaps))
	return s
}

func inSubnet(list []Held, p netip.Prefix) bool {
	return slices.ContainsFunc(list, func(h Held) bool { return h.Addr.Masked() == p.Masked() })
}

// maxMisplaced is how many VIPs are added again in one turn. A thousand take a second, and renewals can't wait that long.
// The events of these steps cause the next turn.
const maxMisplaced = 100

// misplaced returns the steps that add those IPv4 VIPs again that are ahead of the own addresses, or that have the wrong
// label or flags, which the kernel can't change. The last ones in the kernel's list come first, so that an own address is
// next in line when a primary VIP leaves.
func misplaced(have []Held, wants []Want) []Step {
	wanted := make(map[netip.Prefix]Want, len(wants))
	for _, w := range wants {
		wanted[w.Addr] = w
	}
	own, passed := map[string][]Held{}, map[string]int{} // by interface; passed: how many of own are ahead of h
	for _, h := range have {
		if _, ok := own[h.Interface]; !ok && h.Managed {
			own[h.Interface] = ownAddresses(have, h.Interface, false)
		}
	}
	var again [][]Step
	for _, h := range have {
		if slices.Contains(own[h.Interface], h) {
			passed[h.Interface]++
		}
		w := wanted[h.Addr]
		if !h.Managed || h.Interface != w.Interface || !h.Addr.Addr().Is4() {
			continue
		}
		n, s := passed[h.Interface], add(own[h.Interface], w)
		ahead, behind := own[h.Interface][:n], own[h.Interface][n:]
		first := !h.Secondary && !h.Loopback && n == 0 && slices.ContainsFunc(behind, func(o Held) bool { return !o.Secondary })
		if first || inSubnet(behind, h.Addr) && !inSubnet(ahead, h.Addr) ||
			h.PrefixRoute != s.PrefixRoute || h.CustomLabel != customLabel(h.Interface, w.Label) {
			again = append(again, addAgain(h, s))
		}
	}
	slices.Reverse(again)
	return slices.Concat(again[:min(len(again), maxMisplaced)]...)
}

// addAgain returns the steps that remove a VIP and add it with s. Meanwhile the interface has it with another prefix, so
// that no packet is lost and the kernel keeps the routes that have it as their source.
func addAgain(h Held, s Step) (steps []Step) {
	spare := Step{Op: Add, Addr: netip.PrefixFrom(s.Addr.Addr(), 32), Interface: s.Interface, Seconds: s.Seconds}
	if s.Addr.IsSingleIP() {
		spare.Addr = netip.PrefixFrom(s.Addr.Addr(), 31)
	} else if !h.Secondary {
		steps = []Step{s.as(Promote)}
	}
	return append(steps, spare, s.as(Delete), s, spare.as(Delete))
}

// rearrange carries out the steps of misplaced, except for addresses that have an error. It adds its own to errs, and
// returns the interfaces that it has changed.
func (k *Keeper) rearrange(have []Held, wants []Want, errs map[netip.Addr]error) (changed []string) {
	promoted := map[string]bool{}
	for _, w := range wants {
		if w.Addr.Addr().Is4() && !w.Addr.IsSingleIP() && !promoted[w.Interface] {
			// The VIP must survive the removal of the own address, and with it the routes and the ARP cache of the interface.
			// The own address must survive the VIP's expiry. An error matters only once a step below needs the setting.
			promoted[w.Interface] = true
			_ = k.sys.Do(Step{Op: Promote, Addr: w.Addr, Interface: w.Interface})
		}
	}
	for _, s := range misplaced(have, wants) {
		a := s.Addr.Addr()
		if errs[a] != nil {
			continue
		}
		if err := k.sys.Do(s); err != nil {
			errs[a] = fmt.Errorf("%s: %v", s.doing(), err)
		} else if s.Op == Add && s.Addr == k.loop.tracks[a].want.Addr {
			k.log.Info("VIP added again to correct its order, label or flags", "step", s.String())
			changed = append(changed, s.Interface)
		}
	}
	return changed
}

// as returns a step for the same address that needs no further settings.
func (s Step) as(op Op) Step { return Step{Op: op, Addr: s.Addr, Interface: s.Interface} }

// customLabel returns label, or "" if it is one that the interface's addresses get by default.
func customLabel(name, label string) string {
	if label == name+":vip" || label == name && (Step{Interface: name}).Label() == "" {
		return ""
	}
	return label
}
