package member

import (
	"errors"
	"fmt"
	"hash/fnv"
	"net/netip"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// sharedGroups returns the address groups that all directors hold.
func sharedGroups(cfg *config.Config) []cluster.SharedGroup {
	details := map[netip.Addr]vip.Want{}
	for _, w := range WantedAddresses(cfg) {
		details[w.Addr.Addr()] = w
	}
	var out []cluster.SharedGroup
	for _, g := range cfg.Groups {
		if g.Holders == config.AllHolders {
			out = append(out, cluster.SharedGroup{Name: g.Name, Addresses: g.VIPs, Details: details})
		}
	}
	return out
}

// DrainID identifies a draining real server in cluster.Serving.
func DrainID(p table.Pair) uint64 {
	h := fnv.New64a()
	h.Write([]byte(p.String()))
	return h.Sum64()
}

// HoldsAddress reports whether this director holds the address of a virtual
// service, or the address is not part of a cluster, such as one on loopback.
func (m *Member) HoldsAddress(key table.ServiceKey) bool {
	group, ok := m.groupOf(key)
	return !ok || m.Node.Active(group)
}

// DrainedElsewhere reports whether no other director that holds the address has
// connections to a draining real server.
func (m *Member) DrainedElsewhere(p table.Pair) bool {
	group, ok := m.groupOf(p.Service)
	return !ok || m.Node.DrainedElsewhere(group, DrainID(p))
}

// IsResponsible reports whether this director, and no other one, acts for a virtual
// service now: it holds the address. If several directors do, it is the first one by
// name.
func (m *Member) IsResponsible(key table.ServiceKey) bool {
	group, ok := m.groupOf(key)
	return !ok || m.Node.FirstHolder(group)
}

// groupOf returns the group with the address of a virtual service. It returns "",
// which means any group, for a firewall mark that may have addresses in several. It returns
// false if the address belongs to no group.
func (m *Member) groupOf(key table.ServiceKey) (name string, ok bool) {
	cfg := m.cfg.Load()
	v := cfg.VirtualOf(key)
	groups := cfg.GroupsOf(v)
	switch {
	case len(groups) == 0 || v.FirstVIP().IsLoopback():
		return "", false
	case len(groups) > 1:
		return "", true
	}
	return groups[0].Name, true
}

// checkFailover returns an error if a group can't move because all directors hold it.
// An empty group means all groups.
func (m *Member) checkFailover(group string) error {
	const withdraw = "`ipvsd withdraw` removes them from one director"
	one := false
	for _, g := range m.cfg.Load().Groups {
		if g.Holders == config.AllHolders && g.Name == group {
			return fmt.Errorf("the VIPs of group %s can't move, because every director has them (holders = \"all\"); %s", group, withdraw)
		}
		one = one || g.Holders != config.AllHolders
	}
	if group == "" && !one {
		return errors.New("no VIP can move, because every director has all of them (holders = \"all\"); " + withdraw)
	}
	return nil
}
