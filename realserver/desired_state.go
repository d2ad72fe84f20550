package realserver

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
)

// desired is the state that a real server needs for a goal.
type desired struct {
	Addrs     []Addr
	Links     []string // interfaces that must be up
	Ports     []Port
	Redirects []bool // address families that must not accept redirects; false: IPv4, true: IPv6
}

// desiredFor returns the state that a goal needs. The current state only decides the labels
// of addresses.
func desiredFor(goal Goal, have State) desired {
	w := desired{Redirects: natFamilies(goal)}
	for _, vip := range goal.VIPs {
		link := vip.Link()
		if link == "" {
			continue
		}
		w.Addrs = append(w.Addrs, Addr{Prefix: netip.PrefixFrom(vip.Addr, vip.Addr.BitLen()), Link: link})
		w.Links = with(w.Links, link)
		if vip.Method == GUE {
			w.Ports = with(w.Ports, Port{cmp.Or(goal.Port, DefaultPort), vip.Addr.Is6()})
		}
	}
	slices.Sort(w.Links)
	setLabels(w.Addrs, have.Addrs)
	return w
}

// natFamilies lists the address families that use nat; false: IPv4, true: IPv6.
func natFamilies(goal Goal) []bool {
	ipv6 := goal.Gateway.Is6() || slices.ContainsFunc(goal.VIPs, func(v VIP) bool { return v.Method == NAT && v.Addr.Is6() })
	ipv4 := goal.Gateway.Is4() || slices.ContainsFunc(goal.VIPs, func(v VIP) bool { return v.Method == NAT && v.Addr.Is4() })
	switch {
	case !goal.NAT:
		return nil
	case ipv4 && ipv6:
		return []bool{false, true}
	}
	return []bool{ipv6}
}

// setLabels sets the label of each IPv4 address on lo: the label that it already has, or
// else a free one of lo:0, lo:1, … Only people and ifconfig use labels. The kernel
// accepts duplicates, but ifconfig then shows only one of the addresses.
func setLabels(addrs, have []Addr) {
	taken := make(map[string]bool)
	for _, a := range have {
		taken[a.Label] = true
	}
	next := 0
	for i := range addrs {
		a := &addrs[i]
		if there := indexAddr(have, *a); there >= 0 {
			a.Label = have[there].Label
			continue
		}
		if a.Link != "lo" || !a.Prefix.Addr().Is4() {
			continue
		}
		for ; a.Label == ""; next++ {
			if label := fmt.Sprintf("lo:%d", next); !taken[label] {
				a.Label, taken[label] = label, true
			}
		}
	}
}
