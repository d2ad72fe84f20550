package gate

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/table"
)

// ActiveIn returns Now.Active.
func ActiveIn(have table.Have) map[table.Pair]uint32 {
	active := map[table.Pair]uint32{}
	for pair, counters := range have.Reals {
		if counters.Active > 0 {
			active[pair] = counters.Active
		}
	}
	return active
}

// cuts returns a warning for each virtual service from which the file removes real servers that have connections.
func (g *Gate) cuts() (warnings []string) {
	if g.cfg.Traits.ForeignSyntax { // it has no key removal_grace
		return nil
	}
	removed := maps.Clone(g.now.Active)
	maps.DeleteFunc(removed, func(p table.Pair, _ uint32) bool { return g.isNew(p) }) // the running file lacks it, too
	for i := range g.cfg.Virtuals {
		v := &g.cfg.Virtuals[i]
		for _, r := range v.Reals {
			delete(removed, pairOf(v, r.Addr))
		}
	}
	reals, connections := map[table.ServiceKey][]netip.AddrPort{}, map[table.ServiceKey]int{}
	for pair, n := range removed {
		reals[pair.Service] = append(reals[pair.Service], pair.Real)
		connections[pair.Service] += int(n)
	}
	for _, key := range slices.SortedFunc(maps.Keys(reals), table.ServiceKey.Compare) {
		which := slices.MinFunc(reals[key], netip.AddrPort.Compare).String()
		if more := len(reals[key]) - 1; more > 0 {
			which += fmt.Sprintf(" and %d more", more)
		}
		warnings = append(warnings, fmt.Sprintf("the new configuration removes %s from %s, with %s; what is still open after removal_grace (%v) is cut",
			which, label(g.now.Busy[key], key), table.Count(connections[key], "active connection"), g.cfg.Director.RemovalGrace))
	}
	return warnings
}
