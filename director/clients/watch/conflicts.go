package watch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

// addressConflicts are the other machines that answer for each VIP of this director.
type addressConflicts map[netip.Addr][]string

// RunAddresses publishes and records the VIPs for which another machine answers, until ctx ends.
func (w *Watch) RunAddresses(ctx context.Context) {
	var vips heldVIPs
	held := func() map[netip.Addr]string {
		vips = readHeldVIPs(w.Config(), w.Addresses())
		return vips.interfaces
	}
	credible := func(answers []vip.Announcement) []vip.Announcement { return vips.credible(w.Config(), answers) }
	served.WatchAddresses(ctx, w.Log, held, credible, func(now map[netip.Addr][]string) {
		before := *cmp.Or(w.addressConflicts.Swap((*addressConflicts)(&now)), &addressConflicts{})
		for _, addr := range slices.SortedFunc(maps.Keys(now), netip.Addr.Compare) {
			if who := strings.Join(now[addr], " and "); before[addr] == nil {
				w.Log.Error("address conflict: another machine answers for a VIP", "address", addr, "machine", who)
				w.Journal.Record(event.Event{
					Kind: event.Address, After: "conflict", Cause: who, Text: fmt.Sprintf("another machine answers for %s, too: %s.", addr, who),
				})
			}
		}
		for _, addr := range slices.SortedFunc(maps.Keys(before), netip.Addr.Compare) {
			if now[addr] == nil {
				w.Log.Info("address conflict has ended", "address", addr)
				w.Journal.Record(event.Event{
					Kind: event.Address, Before: "conflict", Text: fmt.Sprintf("the address conflict for %s has ended.", addr),
				})
			}
		}
	})
}

// WithConflicts returns a copy of list that names the other machines. It lists the VIP of a firewall mark only then.
func (w *Watch) WithConflicts(list []status.Address) []status.Address {
	conflicts := *cmp.Or(w.addressConflicts.Load(), &addressConflicts{})
	if len(conflicts) == 0 {
		return list
	}
	list = slices.Clone(list)
	for _, addr := range slices.SortedFunc(maps.Keys(conflicts), netip.Addr.Compare) {
		who := strings.Join(conflicts[addr], " and ")
		switch i := slices.IndexFunc(list, func(a status.Address) bool { return AddrOf(a) == addr }); {
		case i >= 0 && isHere(list[i]):
			list[i].Conflict = who
		case i < 0 && bool(w.Config().Director.LeaveAddresses):
			address := netip.PrefixFrom(addr, addr.BitLen()).String()
			list = append(list, status.Address{Address: address, State: status.AddressOwn, Unmanaged: true, Conflict: who})
		}
	}
	return list
}

func isHere(a status.Address) bool {
	return a.State == status.AddressAdded || a.State == status.AddressOwn
}

// AddrOf returns an address without its prefix length.
func AddrOf(a status.Address) netip.Addr {
	p, _ := netip.ParsePrefix(a.Address) // it was printed from a prefix
	return p.Addr()
}
