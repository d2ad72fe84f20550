package facts

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// WithPredecessors returns the kernel's table as if each new virtual service of run were in it already, with the weights
// that its real servers have in the virtual services whose ports it takes over. That happens if a file gains or loses
// fwmark beside an address. Clients are then served until the first check results.
func WithPredecessors(have table.State, before, run Running) table.State {
	hasMarked := func(v config.Virtual) bool { return len(v.Marked) > 0 }
	if !slices.ContainsFunc(before.Config.Virtuals, hasMarked) && !slices.ContainsFunc(run.Config.Virtuals, hasMarked) {
		return have // it only saves time
	}
	out := table.State{}
	maps.Copy(out, have)
	for key, v := range run.Virtuals {
		if _, known := before.Virtuals[key]; known {
			continue
		}
		weights := servingWeights(have, before.Config, &v)
		if len(weights) == 0 {
			continue
		}
		entry := table.Entry{Service: v.Service, Reals: map[netip.AddrPort]table.Real{}}
		for _, r := range v.Reals {
			if r.Weight = weights[r.Addr.Addr()]; r.Weight > 0 {
				entry.Reals[r.Addr] = r.Real
			}
		}
		out[key] = entry
	}
	return out
}

// servingWeights returns the highest weight of each machine in the virtual services of before that have ports of v.
func servingWeights(have table.State, before *config.Config, v *config.Virtual) map[netip.Addr]uint32 {
	weights := map[netip.Addr]uint32{}
	for i := range before.Virtuals {
		old := &before.Virtuals[i]
		if !slices.ContainsFunc(old.Ports(), v.Overlaps) {
			continue
		}
		for addr, real := range have[old.Service.ServiceKey].Reals {
			weights[addr.Addr()] = max(weights[addr.Addr()], real.Weight)
		}
	}
	return weights
}
