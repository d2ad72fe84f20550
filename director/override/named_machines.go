package override

import (
	"net/netip"
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// OnMachines returns all real servers on the machines that some names or addresses of requests may mean.
func OnMachines(cfg *config.Config, reals []string) []table.Pair {
	_, pairs := named(cfg, reals)
	return pairs
}

// named returns the names and the real servers of the machines that some names or addresses of requests may mean.
// It allocates nothing for the rest of the farm, because waiting commands repeat their requests.
func named(cfg *config.Config, reals []string) (names config.RealNames, pairs []table.Pair) {
	hasAddr, hasName := map[netip.Addr]bool{}, map[string]bool{}
	for _, text := range reals {
		if addr, _, ok := config.ParseReal(text); ok {
			hasAddr[addr.Addr()] = true
		} else {
			name, _, _ := strings.Cut(text, ":")
			hasName[name] = true
		}
	}
	for addr, name := range cfg.RealNames {
		if hasAddr[addr.Addr()] {
			hasName[name] = true
		}
	}
	names = config.RealNames{}
	for addr, name := range cfg.RealNames {
		if hasName[name] {
			names[addr], hasAddr[addr.Addr()] = name, true
		}
	}
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		for j := range v.Reals {
			if addr := v.Reals[j].Addr; hasAddr[addr.Addr()] {
				pairs = append(pairs, table.Pair{Service: v.Service.ServiceKey, Real: addr})
			}
		}
	}
	return names, pairs
}
