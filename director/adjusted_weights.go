package director

import (
	"maps"
	"net/netip"

	"github.com/ipvsd/ipvsd/director/table"
)

// adjustments has the reason for each weight in the kernel that differs from the desired state. Such a weight is
// about this director alone, so it changes no verdict, calls for no backup or fallback, and runs no hook.
type adjustments map[table.ServiceKey]map[netip.AddrPort]string

func (a adjustments) add(p table.Pair, why string) {
	if a[p.Service] == nil {
		a[p.Service] = map[netip.AddrPort]string{}
	}
	a[p.Service][p.Real] = why
}

// adjust changes the weights in want to those that the kernel of this director needs, and updates the reasons.
func (rc *reconciler) adjust(t target, want table.State) {
	rc.colocation.overrides = t.overrides
	for key, e := range want {
		v, ok := t.run.virtuals[key]
		if !ok {
			continue
		}
		e, colocated := rc.colocation.adjust(v, e)
		e, zeroed := keepManualZeros(e, t.zeros[key])
		e, suspended := suspend(v, e, t.want.suspended[key])
		want[key] = e
		delete(rc.adjusted, key)
		for _, reasons := range []map[netip.AddrPort]string{colocated, zeroed, suspended} {
			for addr, why := range reasons {
				rc.adjusted.add(table.Pair{Service: key, Real: addr}, why)
			}
		}
	}
}

// withoutWeight returns e with weight 0 for the real servers in why. It does not modify e.
func withoutWeight(e table.Entry, why map[netip.AddrPort]string) table.Entry {
	e.Reals = maps.Clone(e.Reals)
	for a := range why {
		r := e.Reals[a]
		r.Weight = 0
		e.Reals[a] = r
	}
	return e
}
