package vip

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
)

// FindStrangers returns the answers of other machines that have one of the addresses. It needs CAP_NET_RAW.
func FindStrangers(ctx context.Context, machine KernelState, l Link, addrs []netip.Addr) ([]Announcement, error) {
	if !l.Ethernet || !l.Carrier {
		return nil, nil
	}
	var own []Held
	var ownAddrs []netip.Addr
	var senders []netip.Prefix // without an IPv6 sender, the answer would go to all neighbors and change their caches
	for _, h := range machine.Held {
		if addr := h.Addr.Addr(); h.Interface == l.Name && !h.Managed && !slices.Contains(addrs, addr) {
			own, ownAddrs = append(own, h), append(ownAddrs, addr)
			if addr.Is6() {
				senders = append(senders, h.Addr)
			}
		}
	}
	answers, err := AskNeighbors(ctx, l, addrs, senders)
	if len(FromStrangers(answers, machine.Links, nil)) == 0 {
		return nil, err
	}
	forOwn, errOwn := AskNeighbors(ctx, l, ownAddrs, senders)
	return FromStrangers(append(answers, forOwn...), machine.Links, own), cmp.Or(err, errOwn)
}

// FromStrangers returns the answers that show another machine with the address. It leaves out those from one of the links:
// a second interface in the same network, or a switch that answers for this machine. own are the addresses of this machine
// that were asked for, too, to expose a proxy.
func FromStrangers(answers []Announcement, links []Link, own []Held) []Announcement {
	return slices.DeleteFunc(slices.Clone(answers), func(a Announcement) bool {
		return slices.ContainsFunc(links, func(l Link) bool { return l.MAC == a.MAC }) ||
			slices.ContainsFunc(own, func(h Held) bool { return h.Addr.Addr() == a.Addr }) || isProxy(a, answers, own)
	})
}

// isProxy reports whether the sender of an answer also answers for own addresses, and omits no global one of that
// interface and IP version. One is not enough, because it could be another VIP.
func isProxy(a Announcement, answers []Announcement, own []Held) (proxy bool) {
	for _, h := range own {
		addr := h.Addr.Addr()
		if slices.Contains(answers, Announcement{Interface: h.Interface, Addr: addr, MAC: a.MAC}) {
			proxy = true
		} else if h.Interface == a.Interface && addr.Is6() == a.Addr.Is6() && addr.IsGlobalUnicast() {
			return false
		}
	}
	return proxy
}

// FromServer reports whether an answer comes from a real server. servers has the MAC addresses of the real servers.
// A cloud or a switch may answer for any address, so the sender must answer for one server, and not for another one.
func FromServer(a Announcement, servers []Announcement) bool {
	answersFor := map[netip.Addr]bool{}
	for _, s := range servers {
		if s.Interface == a.Interface && s.Addr.Is4() == a.Addr.Is4() {
			answersFor[s.Addr] = answersFor[s.Addr] || s.MAC == a.MAC
		}
	}
	results := slices.Collect(maps.Values(answersFor))
	return slices.Contains(results, true) && slices.Contains(results, false)
}
