package doctor

import (
	"context"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/cluster/vip"
)

// OtherHolders probes for the VIPs on an interface. For each VIP that another machine answers for, it returns that MAC address.
// A machine that also answers for this interface's own addresses is a proxy, and doesn't count. It needs CAP_NET_RAW.
func OtherHolders(card string, vips []netip.Addr) (map[netip.Addr]string, error) {
	machine, err := vip.Read()
	if err != nil {
		return nil, err
	}
	link, ok := machine.Link(card)
	if !ok || !link.Ethernet || !link.Carrier {
		return nil, nil
	}
	var own []netip.Addr
	var senders []netip.Prefix // without an IPv6 sender, the answer would go to all neighbors and change their caches
	for _, h := range machine.Held {
		addr := h.Addr.Addr()
		if h.Interface != card || slices.Contains(vips, addr) {
			continue
		}
		if addr.IsGlobalUnicast() {
			own = append(own, addr)
		}
		if addr.Is6() {
			senders = append(senders, h.Addr)
		}
	}
	answers, err := vip.AskNeighbors(context.Background(), link, vips, senders)
	answers = slices.DeleteFunc(answers, func(a vip.Announcement) bool {
		return slices.ContainsFunc(machine.Links, func(l vip.Link) bool { return l.MAC == a.MAC })
	})
	if err != nil || len(answers) == 0 {
		return nil, withPermissionHint(err)
	}
	forOwn, err := vip.AskNeighbors(context.Background(), link, own, senders)
	holders := map[netip.Addr]string{}
	for _, a := range answers {
		if !isProxy(a, own, forOwn) {
			holders[a.Addr] = MAC(a.MAC).String()
		}
	}
	return holders, err
}

// isProxy reports whether the sender of an answer also answers for all own addresses of that IP version.
// One is not enough, because it could be another VIP.
func isProxy(answer vip.Announcement, own []netip.Addr, forOwn []vip.Announcement) bool {
	found := false
	for _, addr := range own {
		if addr.Is6() != answer.Addr.Is6() {
			continue
		}
		found = slices.ContainsFunc(forOwn, func(a vip.Announcement) bool { return a.Addr == addr && a.MAC == answer.MAC })
		if !found {
			break
		}
	}
	return found
}
