package cluster

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

func unmarkedAddresses(f vip.KernelState, groups map[netip.Addr]string) (list []netip.Addr) {
	for _, h := range f.Held {
		a := h.Addr.Addr()
		isOurs := func(other vip.Held) bool { return other.Managed && other.Addr.Addr() == a }
		if !h.Managed && !h.Loopback && groups[a] != "" && !slices.ContainsFunc(f.Held, isOurs) {
			list = append(list, a)
		}
	}
	return list
}

// reviewAdoption updates the VIPs that another program has added. When `ipvsd adopt` marks one, the keeper would remove
// it as unwanted. It is retained until this director holds its group, or another one does.
func (l *loop) reviewAdoption() {
	h, network := l.holding, &l.surveyor.network
	if len(h.adoptable)+len(network.unmarked) == 0 {
		return
	}
	holders := map[string]string{}
	for _, g := range l.core.Status().Groups {
		holders[g.Name] = g.Holder
	}
	next, yielded := map[netip.Addr]string{}, map[string]bool{}
	for _, a := range network.unmarked {
		next[a] = network.groups[a]
	}
	for a := range h.adoptable {
		group := network.groups[a]
		switch le := h.leases[group]; {
		case next[a] != "", group == "", le != nil && le.up:
		case le == nil && holders[group] != "":
			yielded[group] = true
		default:
			next[a] = group
		}
	}
	if maps.Equal(next, h.adoptable) {
		return
	}
	h.adoptable = next
	_, _ = h.apply(h.order(), kernelLimit) // the keeper continues to try
	for _, group := range sortedKeys(yielded) {
		l.push(core.AddressResult{Group: group, Result: core.Yielded})
	}
	l.flush()
}
