package cluster

import (
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

// Group is a group of VIPs that move together.
type Group struct {
	Name      string
	Priority  int        // 0 means Core.Priority
	Addresses []vip.Want // an empty Interface is found by the subnets and routes of the host; Probe and Lifetime are ignored
}

// Options are the options of a director.
type Options struct {
	Core      core.Config    // Node sets Groups, Addresses, Boot, Witnesses and MACs
	Groups    []Group        // each is held by the director that the election selects
	Shared    []SharedGroup  // each is held by every director that can serve it
	Gossip    gossip.Options // Node sets Name, BootID and Log
	Witnesses []netip.Addr   // default: the gateways on the interfaces with VIPs
	Log       *slog.Logger   // required; it must never wait, or it delays a failover
	// OnRoleChange is called at once when a group becomes active, standby or
	// faulty on this director. It must not block.
	OnRoleChange func(RoleChange)
	// OnTransition is called on each change of a group's state, during the
	// failover itself. It must not block.
	OnTransition func(core.Transition)
	// OnPrepare is called before a planned handover if Core.PrepareTimeout is set. The
	// handover waits for ready, which any goroutine may call. It must not block.
	OnPrepare func(group string, ready func())
	// OnObserve is like OnPrepare, for Core.ObserveTimeout. OnMoved follows when the
	// successor has the VIPs. They must not block.
	OnObserve func(group string, ready func())
	OnMoved   func(group, successor string)
	// OnChange is called when the result of Snapshot or Addresses may have changed.
	// It must not block.
	OnChange func()

	host host // for tests: replaces the machine
}

// check returns an error if two groups can't be distinguished in messages, which have
// the hashes of their names.
func (o Options) check() error {
	groups := o.core(localNetwork{}).Groups
	for _, g := range o.Shared {
		groups = append(groups, core.Group{Name: g.Name})
	}
	seen := make(map[core.GroupID]string)
	for _, g := range groups {
		if other, twice := seen[core.ID(g.Name)]; twice {
			return fmt.Errorf("groups %q and %q: their names have the same hash; rename one", other, g.Name)
		}
		seen[core.ID(g.Name)] = g.Name
	}
	return nil
}

// core returns the configuration of the core, including the interfaces and
// witnesses of this machine.
func (o Options) core(p localNetwork) core.Config {
	c := o.Core
	c.Groups, c.MACs, c.Witnesses, c.Addresses = nil, p.macs, len(p.witnesses), o.addresses()
	for _, g := range o.Groups {
		c.Groups = append(c.Groups, core.Group{Name: g.Name, Priority: g.Priority, Interfaces: p.interfaces(g.Name)})
	}
	return c
}

// addresses returns the number of VIPs in the groups that move.
func (o Options) addresses() (n int) {
	for _, g := range o.Groups {
		n += len(g.Addresses)
	}
	return n
}
