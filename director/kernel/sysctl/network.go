package sysctl

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// network has the subnets and the default routes that this machine has while it is active. A standby needs its settings
// before the failover.
type network struct {
	subnets  []subnet
	vips     map[netip.Addr]string // the interfaces that the configuration names
	defaults []SharedInterface     // the interfaces with a default route
}

type subnet struct {
	netip.Prefix
	link string
}

// ReadNetwork fills in the features that depend on where the real servers are. What it can't read counts as absent.
func (k *KernelFeatures) ReadNetwork(cfg *config.Config) {
	servers, routed := 0, false
	for _, v := range cfg.Virtuals {
		servers += len(v.Reals)
		routed = routed || len(RoutedServers(v)) > 0
	}
	if servers < fewServers && !routed {
		return
	}
	n := readNetwork(cfg)
	k.Shared = n.sharedInterfaces(cfg)
	k.Neighbors = n.neighborTables(cfg, readNeighborLimits)
}

func readNetwork(cfg *config.Config) (n network) {
	links, _ := host.ReadLinks()
	names, indexes := map[int]string{}, map[string]int{}
	for _, l := range links {
		if l.Attrs().EncapType != "loopback" {
			names[l.Attrs().Index] = l.Attrs().Name
		}
		for _, name := range append(l.Attrs().AltNames, l.Attrs().Name) {
			indexes[name] = l.Attrs().Index
		}
	}
	addrs, _ := host.ReadAddrs()
	for _, a := range addrs {
		n.addSubnet(a.Prefix, names[a.LinkIndex])
	}
	for _, client := range host.DistantClients {
		if _, route, err := host.NextHop(client, nil); err == nil {
			n.defaults = append(n.defaults, SharedInterface{names[route.LinkIndex], table.FamilyOf(client)})
		}
	}
	n.vips = map[netip.Addr]string{}
	for _, v := range cfg.VIPs {
		link := names[indexes[cmp.Or(v.Interface, cmp.Or(cfg.Cluster, &config.Cluster{}).Interface)]]
		n.vips[v.Address.Addr()] = link
		n.addSubnet(v.Address, link)
	}
	return n
}

func (n *network) addSubnet(p netip.Prefix, link string) {
	s := subnet{p.Masked(), link}
	if link != "" && !p.IsSingleIP() && !slices.Contains(n.subnets, s) {
		n.subnets = append(n.subnets, s)
	}
}

func (n network) subnetsWith(addr netip.Addr) (found []subnet) {
	for _, s := range n.subnets {
		if s.Contains(addr) {
			found = append(found, s)
		}
	}
	return found
}
