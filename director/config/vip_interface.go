package config

import (
	"slices"
	"sync"

	"github.com/ipvsd/ipvsd/cluster/vip"
)

// checkVIPInterfaces reports the [[vip]] tables without an interface for which this machine's subnets don't tell one.
// The director selects it again whenever the subnets change, so the configuration doesn't get the result.
func checkVIPInterfaces(r *diagnostics, raw *rawFile, cfg *Config) {
	if r.here == nil || r.here.network == nil || bool(cfg.Director.LeaveAddresses) || raw.get("cluster").has("interface") {
		return
	}
	network := sync.OnceValues(r.here.network)
	for i, v := range raw.VIPs {
		t, addr := raw.get("vip").item(i), v.Address.Addr()
		if t.has("interface") || !addr.IsValid() || r.isInvalid(t, "address") || cfg.IsShared(addr) {
			continue
		}
		machine, err := network()
		if err != nil {
			return // the director reports it
		}
		if cfg.Cluster != nil {
			machine.Home = machine.HomeOf(cfg.Cluster.Listen.Addr(), cfg.Interfaces())
		}
		name, err := machine.InterfaceForPrefix(v.Address)
		switch fit := equalInterfaces(machine, machine.Subnets(addr), name); {
		case err != nil && r.here.starting:
			r.warnf(t.line, "interface: missing, and %v", err)
		case err != nil: // in a cluster, a reload with it would make the director faulty
			r.keyErrorf(t, "interface", "missing, and %v, such as interface = \"eth0\"", err)
		case name == "":
		case len(fit) == 0:
			r.warnf(t.line, "interface: missing, and no interface has a subnet with %s, "+
				"so the VIP goes on %s, which has the default route; write interface = %q if that is right", addr, name, name)
		case len(fit) > 1:
			r.warnf(t.line, "interface: missing, and the subnets of %s fit %s equally well, so the VIP goes on %s now; "+
				"write interface = %q if that is right", words(fit), addr, name, name)
		}
	}
}

// equalInterfaces returns the interfaces whose subnet is as small as the smallest one of the selected interface, in its VRF.
func equalInterfaces(machine vip.KernelState, subnets []vip.Held, selected string) (names []string) {
	link, _ := machine.Link(selected)
	bits := -1
	for _, h := range subnets {
		if h.Interface == selected {
			bits = max(bits, h.Addr.Bits())
		}
	}
	for _, h := range subnets {
		if l, _ := machine.Link(h.Interface); h.Addr.Bits() == bits && l.VRF == link.VRF && !slices.Contains(names, l.Name) {
			names = append(names, l.Name)
		}
	}
	return names
}
