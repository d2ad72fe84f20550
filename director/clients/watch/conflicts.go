package watch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

// addressConflicts are the other machines that answer for each VIP of this director.
type addressConflicts map[netip.Addr][]string

// RunAddresses publishes and records the VIPs for which another machine answers, until ctx ends.
func (w *Watch) RunAddresses(ctx context.Context) {
	held := func() map[netip.Addr]string {
		out := map[netip.Addr]string{}
		for _, a := range w.Addresses() {
			if isHere(a) && !a.Unmanaged {
				out[AddrOf(a)] = a.Interface
			}
		}
		return out
	}
	served.WatchAddresses(ctx, w.Log, held, func(now map[netip.Addr][]string) {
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

// WithConflicts returns a copy of list that names the other machines.
func (w *Watch) WithConflicts(list []status.Address) []status.Address {
	conflicts := *cmp.Or(w.addressConflicts.Load(), &addressConflicts{})
	if len(conflicts) == 0 {
		return list
	}
	list = slices.Clone(list)
	for i, a := range list {
		if isHere(a) {
			list[i].Conflict = strings.Join(conflicts[AddrOf(a)], " and ")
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
