package doctor

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/sysctl"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

const gatewayCheck = status.GatewayCheck

// fixedGateway is a subnet of real servers with nat in which the cluster moves no address.
type fixedGateway struct {
	own    vip.Held // this director's address there
	active bool     // this director has the VIP of such a virtual service
}

// fixedGateways looks only at real servers in this machine's subnets. It can't see the routes of a router before the others.
func (f *Facts) fixedGateways() (list []fixedGateway) {
	c := f.config().Cluster
	isOther := func(director netip.AddrPort) bool { return !f.holds(director.Addr()) }
	if c == nil || !slices.ContainsFunc(c.Join, isOther) {
		return nil
	}
	for _, v := range f.Config.Virtuals {
		for _, own := range f.subnetsOf(sysctl.RoutedServers(v)) {
			if v.HeldByAll || f.hasVIPIn(own) || slices.Contains(f.guestBridges, own.Interface) {
				continue
			}
			i := slices.IndexFunc(list, func(g fixedGateway) bool { return g.own == own })
			if i < 0 {
				i, list = len(list), append(list, fixedGateway{own: own})
			}
			list[i].active = list[i].active || f.isActiveFor(v)
		}
	}
	return list
}

// guestBridges returns the bridges that lead only to containers and virtual machines. Each director has its own servers there.
func guestBridges(links []netlink.Link) (names []string) {
	for _, bridge := range links {
		leadsOut := func(port netlink.Link) bool {
			return port.Attrs().MasterIndex == bridge.Attrs().Index && port.Type() != "veth" && port.Type() != "tuntap"
		}
		if bridge.Type() == "bridge" && !slices.ContainsFunc(links, leadsOut) {
			names = append(names, bridge.Attrs().Name)
		}
	}
	return names
}

// subnetsOf returns this machine's own addresses in the subnets of other machines.
func (f *Facts) subnetsOf(machines []netip.Addr) []vip.Held {
	return slices.DeleteFunc(slices.Clone(f.Net.Held), func(h vip.Held) bool {
		isNeighbor := func(addr netip.Addr) bool { return h.Addr.Contains(addr) && !f.holds(addr) }
		return h.Managed || h.Loopback || !slices.ContainsFunc(machines, isNeighbor)
	})
}

// mayBeGateway reports whether the neighbors in the subnet of own can use an address on an interface as their gateway.
func mayBeGateway(own vip.Held, addr netip.Addr, link string) bool {
	linkLocal := addr.IsLinkLocalUnicast() && addr.Is6() == own.Addr.Addr().Is6()
	return own.Addr.Contains(addr) || linkLocal && link == own.Interface
}

func (f *Facts) hasVIPIn(own vip.Held) bool {
	return slices.ContainsFunc(f.addresses, func(addr netip.Addr) bool { return mayBeGateway(own, addr, f.places[addr]) })
}

func (f *Facts) isActiveFor(v config.Virtual) bool {
	return slices.ContainsFunc(f.Net.Held, func(h vip.Held) bool {
		return h.Managed && v.MayHaveVIP(h.Addr.Addr())
	})
}

// hasSpareAddress reports whether this machine has another possible gateway beside own, which a hook or another program
// may have added. Each interface with IPv6 has one link-local address of its own.
func (f *Facts) hasSpareAddress(own vip.Held) bool {
	usual, found := 1, 0
	if table.FamilyOf(own.Addr.Addr()) == table.IPv6 {
		usual = 2
	}
	for _, h := range f.Net.Held {
		if mayBeGateway(own, h.Addr.Addr(), h.Interface) {
			found++
		}
	}
	return found > usual
}

// gatewayDoubt names what could still bring the replies to the new director after a failover; "": nothing.
func (f *Facts) gatewayDoubt() string {
	switch {
	case f.Config.Cluster.Hooks.Active != "" || len(f.addressMovers()) > 0:
		return "a hook or another program moves the gateway"
	case f.masquerades:
		return "the firewall's source NAT applies to them"
	}
	return ""
}

// stayingGateways returns the check for real servers whose replies would go to the former director after a failover. Only
// the active director can see that no other program has added a gateway address, so a standby finds nothing.
func stayingGateways(severity Severity) func(*Facts) []Finding {
	return func(f *Facts) (out []Finding) {
		for _, g := range f.fixedGateways() {
			doubt := f.gatewayDoubt()
			if !g.active || f.hasSpareAddress(g.own) || (doubt != "") != (severity == Note) {
				continue
			}
			x := Finding{
				Object: g.own.Addr.Masked().String(),
				Reason: "the real servers with nat in this subnet have no VIP as their gateway; " +
					"after a failover, their replies still go to this director, and all clients fail",
				Fix: fmt.Sprintf("on each director, add a [[vip]] with an unused address of %s and interface = %q, "+
					"and make it the real servers' default gateway; or set snat to an address that fails over", g.own.Addr.Masked(), g.own.Interface),
			}
			if doubt != "" {
				x.Reason += ", unless " + doubt
			}
			out = append(out, x)
		}
		return out
	}
}
