package gate

import (
	"iter"
	"maps"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// A virtual service gets another key when a file adds, changes or removes its firewall mark. Its clients stay the same.

// MarkedPorts has the ports of each firewall mark beside an address.
type MarkedPorts map[table.ServiceKey][]config.Ports

// MarkedPortsOf returns Now.Marked.
func MarkedPortsOf(cfg *config.Config) MarkedPorts {
	marked := MarkedPorts{}
	for i := range cfg.Virtuals {
		if v := &cfg.Virtuals[i]; len(v.Marked) > 0 {
			marked[v.Service.ServiceKey] = v.Marked
		}
	}
	return marked
}

// predecessors returns the key of v, and then those of the running virtual services of which it takes over a port.
func (m MarkedPorts) predecessors(v *config.Virtual, running iter.Seq[table.ServiceKey]) []table.ServiceKey {
	var keys []table.ServiceKey
	for key, ports := range m {
		if slices.ContainsFunc(ports, v.Overlaps) {
			keys = append(keys, key)
		}
	}
	if len(v.Marked) > 0 {
		for key := range running {
			if v.Overlaps(config.PortOf(key.Protocol, key.Addr)) {
				keys = append(keys, key)
			}
		}
	}
	slices.SortFunc(keys, table.ServiceKey.Compare)
	return slices.Insert(keys, 0, v.Service.ServiceKey)
}

// Serving returns the running virtual service that has the clients of v, and the decision about it.
// Of several, it prefers one that is up.
func (n *Now) Serving(v *config.Virtual) (table.ServiceKey, *decide.Service) {
	keys := n.Marked.predecessors(v, maps.Keys(n.Facts.Last))
	firstUp := slices.IndexFunc(keys, func(key table.ServiceKey) bool { return n.Facts.Last.Of(key).Up() })
	key := keys[max(firstUp, 0)]
	return key, n.Facts.Last.Of(key)
}

// removedPorts returns a warning for each busy firewall mark that stays, but whose ports don't all.
func (g *Gate) removedPorts() (warnings []string) {
	isRemoved := func(p config.Ports) bool {
		return !slices.ContainsFunc(g.cfg.Virtuals, func(v config.Virtual) bool { return v.Overlaps(p) })
	}
	for i := range g.cfg.Virtuals {
		v := &g.cfg.Virtuals[i]
		key := v.Service.ServiceKey
		if g.now.Busy[key] == "" || v.HandMarked() {
			continue
		}
		if n := slices.IndexFunc(g.now.Marked[key], isRemoved); n >= 0 {
			warnings = append(warnings, "the new configuration removes "+g.now.Marked[key][n].String()+" from "+
				g.now.Busy[key]+", which had clients just now")
		}
	}
	return warnings
}
