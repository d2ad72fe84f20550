package override

import (
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// realIndex finds the real servers of a configuration by their address. It is filled at its first use.
type realIndex struct {
	cfg    *config.Config
	byAddr map[netip.Addr][]table.Pair
}

// indexOfSome returns an index that has only some of the real servers.
func indexOfSome(cfg *config.Config, pairs []table.Pair) realIndex {
	x := realIndex{cfg: cfg, byAddr: map[netip.Addr][]table.Pair{}}
	for _, p := range pairs {
		x.byAddr[p.Real.Addr()] = append(x.byAddr[p.Real.Addr()], p)
	}
	return x
}

// covered returns the real servers that a key covers.
func (x *realIndex) covered(k Key) []table.Pair {
	if x.byAddr == nil {
		x.byAddr = map[netip.Addr][]table.Pair{}
		for _, v := range x.cfg.Virtuals {
			for _, r := range v.Reals {
				addr := r.Addr.Addr()
				x.byAddr[addr] = append(x.byAddr[addr], table.Pair{Service: v.Service.ServiceKey, Real: r.Addr})
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(x.byAddr[k.Real.Addr()]), func(p table.Pair) bool { return !k.Covers(p) })
}
