package director

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/table"
)

// colocation has what decides about the weights in the kernel if directors of a
// cluster are also real servers.
//
// The active director sends packets for the VIP to a standby, whose kernel has
// the same virtual service. If that kernel balanced them again, it would send
// some of them back, and these would loop. So at most one director gives weight
// to the real servers on the others:
//
//   - A standby sends all packets to itself, whatever its own health check says:
//     the active director has already chosen. It begins to do so while it hands
//     the VIPs over.
//   - The active director gives no weight to a real server on another director
//     whose kernel may still balance packets. So after a takeover, the new active
//     director serves alone until the old one is a standby, and a dead machine
//     gets no connections.
//
// A takeover waits for none of this: the new weights follow after the address.
// With nat, a packet arrives with the real server's own address and is not
// balanced again.
type colocation struct {
	groups    []cluster.GroupRole
	own       map[netip.Addr]bool // addresses of this machine
	balancing map[netip.Addr]bool // addresses in groups[…].Balancing
	overrides override.Effects
}

func newColocation(groups []cluster.GroupRole, own map[netip.Addr]bool) colocation {
	c := colocation{groups: groups, own: own, balancing: map[netip.Addr]bool{}}
	for _, g := range groups {
		for _, a := range g.Balancing {
			c.balancing[a] = true
		}
	}
	return c
}

// The reasons for weights that differ, as in status.Real.WeightReason.
const (
	ReasonStandby    = "standby: only the active director balances, this machine serves what it gets"
	reasonOwnStandby = "standby: this machine serves what it gets from the active director, whatever its own check says"
	reasonBalancing  = "the director there is not a standby yet and could balance the packets again"
)

// adjust returns the entry of a virtual service for the kernel of this director,
// and the reason for each weight that differs from e. It does not modify e.
func (c colocation) adjust(v config.Virtual, e table.Entry) (table.Entry, map[netip.AddrPort]string) {
	g, ok := c.group(v.Service.ServiceKey)
	if !ok || !c.concerns(v) {
		return e, nil
	}
	if g.State == core.Active {
		return withhold(e, reasonBalancing, func(a netip.AddrPort) bool {
			return slices.Contains(g.Balancing, a.Addr()) && e.Reals[a].Forward != table.NAT
		})
	}
	own := c.ownReals(v)
	if len(own) == 0 {
		return e, nil
	}
	others := func(a netip.AddrPort) bool {
		return !slices.ContainsFunc(own, func(r table.Real) bool { return r.Addr == a })
	}
	if g.State == core.Init || g.State == core.Releasing {
		return withhold(e, ReasonStandby, others) // clients may still send packets to this director
	}
	forced := table.Entry{Service: e.Service, Reals: maps.Clone(e.Reals)}
	why := map[netip.AddrPort]string{}
	for _, r := range own {
		if e.Reals[r.Addr].Weight == 0 {
			forced.Reals[r.Addr], why[r.Addr] = r, reasonOwnStandby
		}
	}
	out, more := withhold(forced, ReasonStandby, others)
	maps.Copy(why, more)
	return out, why
}

// concerns reports whether a real server of a virtual service is this machine, or
// another director that may balance packets.
func (c colocation) concerns(v config.Virtual) bool {
	return slices.ContainsFunc(v.Reals, func(r config.Real) bool {
		a := r.Addr.Addr()
		return c.isOwn(a) || c.balancing[a]
	})
}

// withhold sets the weight of the selected real servers to 0, unless no other
// one has weight.
func withhold(e table.Entry, reason string, selected func(netip.AddrPort) bool) (table.Entry, map[netip.AddrPort]string) {
	why := map[netip.AddrPort]string{}
	served := false
	for a, r := range e.Reals {
		if r.Weight > 0 && selected(a) {
			why[a] = reason
		} else if r.Weight > 0 {
			served = true
		}
	}
	if !served || len(why) == 0 {
		return e, nil
	}
	return withoutWeight(e, why), why
}

// group returns the group with the address of a virtual service. A firewall mark
// has no address and follows the group that is active here, if there is one.
func (c colocation) group(key table.ServiceKey) (cluster.GroupRole, bool) {
	for _, g := range c.groups {
		if key.Protocol != 0 && slices.Contains(g.VIPs, key.Addr.Addr()) || key.Protocol == 0 && g.State == core.Active {
			return g, true
		}
	}
	if key.Protocol == 0 && len(c.groups) > 0 {
		return c.groups[0], true
	}
	return cluster.GroupRole{}, false
}

func (c colocation) isOwn(a netip.Addr) bool { return c.own[a] || a.IsLoopback() }

// ownReals returns the real servers of a virtual service that run on this
// machine. It omits those that an operator has taken out, because the active
// director doesn't use them either.
func (c colocation) ownReals(v config.Virtual) []table.Real {
	var out []table.Real
	for _, r := range v.Reals {
		if r.Forward != table.NAT && r.Weight > 0 && c.isOwn(r.Addr.Addr()) &&
			c.overrides[table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}] == 0 {
			out = append(out, r.Real)
		}
	}
	return out
}

// setRoles sets the state of the groups, and the addresses of this machine.
func (rc *reconciler) setRoles(roles []cluster.GroupRole, own map[netip.Addr]bool) {
	rc.colocation = newColocation(roles, own)
}

// dependsOnRole reports whether the weights may depend on the state of the
// groups. If they don't, a takeover causes no full round, which takes long for a
// large table.
func (rc *reconciler) dependsOnRole(cfg *config.Config, roles []cluster.GroupRole) bool {
	before := rc.colocation
	now := newColocation(roles, before.own)
	return slices.ContainsFunc(cfg.Virtuals, func(v config.Virtual) bool { return before.concerns(v) || now.concerns(v) })
}
