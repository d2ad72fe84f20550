package doctor

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// routeFacts are the routes that the interfaces of the VIPs and of the cluster lack.
type routeFacts struct {
	unrouted []vip.Held   // own addresses whose subnet the kernel doesn't reach through their interface
	cutOff   []netip.Addr // VIPs whose interface has no route at all, on a machine without a default route
}

// readMissingRoutes finds the routeFacts. It lists routes only for an interface without a
// subnet, because a machine may have a million.
func (f *Facts) readMissingRoutes() {
	used := map[string]bool{}
	type side struct {
		link string
		ipv6 bool
	}
	open := map[side]bool{} // whether it has a way to clients
	for _, d := range f.Net.Defaults {
		open[side{"", d.IPv6}] = true
	}
	for _, addr := range f.addresses {
		used[f.places[addr]] = true
	}
	for _, h := range f.Net.Held {
		used[h.Interface] = used[h.Interface] || slices.Contains(f.directors(), h.Addr.Addr())
	}
	for _, h := range f.Net.Held {
		if !used[h.Interface] || h.Managed || h.Loopback || h.Addr.IsSingleIP() || !h.Addr.Addr().IsGlobalUnicast() {
			continue
		}
		open[side{h.Interface, h.Addr.Addr().Is6()}] = true
		if l, _ := f.Net.Link(h.Interface); l.Carrier && lacksSubnetRoute(l, h.Addr) {
			f.missing.unrouted = append(f.missing.unrouted, h)
		}
	}
	for _, v := range f.config().VIPs {
		if addr := v.Address.Addr(); !v.Address.IsSingleIP() || len(v.Routes) > 0 { // the director adds the routes
			open[side{f.places[addr], addr.Is6()}] = true
		}
	}
	for _, addr := range f.addresses {
		l, _ := f.Net.Link(f.places[addr])
		at := side{l.Name, addr.Is6()}
		if !l.Carrier || l.Loopback || !addr.IsGlobalUnicast() || open[side{"", at.ipv6}] {
			continue
		}
		if _, known := open[at]; !known {
			open[at] = hasRoute(l, at.ipv6)
		}
		if !open[at] {
			f.missing.cutOff = append(f.missing.cutOff, addr)
		}
	}
}

// lacksSubnetRoute reports whether the kernel reaches the neighbors of an address not at all, or
// only through a router on another interface. Some providers route the subnet via its gateway.
func lacksSubnetRoute(l vip.Link, own netip.Prefix) (lacks bool) {
	options := &netlink.RouteGetOptions{SrcAddr: own.Addr().AsSlice()}
	if l.VRF != (host.VRF{}) {
		options.VrfName = l.VRF.Name
	}
	for _, neighbor := range []netip.Addr{own.Addr().Prev(), own.Addr().Next()} {
		if !own.Contains(neighbor) {
			continue
		}
		switch routes, err := netlink.RouteGetWithOptions(neighbor.AsSlice(), options); {
		case errors.Is(err, unix.ENETUNREACH), errors.Is(err, unix.EHOSTUNREACH):
			lacks = true
		case err != nil || len(routes) == 0 || routes[0].Type != unix.RTN_UNICAST:
		case routes[0].Gw != nil && routes[0].LinkIndex != l.Index:
			lacks = true
		default:
			return false
		}
	}
	return lacks
}

// hasRoute reports whether any table has a route through an interface, or can't be read.
func hasRoute(l vip.Link, ipv6 bool) bool {
	family := netlink.FAMILY_V4
	if ipv6 {
		family = netlink.FAMILY_V6
	}
	routes, err := netlink.RouteListFiltered(family, &netlink.Route{LinkIndex: l.Index}, netlink.RT_FILTER_OIF|netlink.RT_FILTER_TABLE)
	return err != nil || slices.ContainsFunc(routes, func(r netlink.Route) bool {
		return r.Type == unix.RTN_UNICAST && (r.Dst == nil || !r.Dst.IP.IsLinkLocalUnicast())
	})
}

func subnetRoutes(f *Facts) (out []Finding) {
	for _, h := range f.missing.unrouted {
		fix := fmt.Sprintf("ip route replace %s dev %s src %s%s", h.Addr.Masked(), h.Interface, h.Addr.Addr(), f.vrfOption(h.Interface))
		if h.Addr.Addr().Is6() {
			fix += " metric 1" // the default, 1024, would lose against a route through a router; that of IPv4 is 0
		}
		out = append(out, Finding{
			Object: fmt.Sprintf("%s on %s", h.Addr, h.Interface),
			Reason: fmt.Sprintf("this machine has the address, but no route to its subnet through %s: it can't reach its neighbors there", h.Interface),
			Fix:    fix,
		})
	}
	return out
}

func (f *Facts) vrfOption(link string) string {
	if l, _ := f.Net.Link(link); l.VRF != (host.VRF{}) {
		return " vrf " + l.VRF.Name
	}
	return ""
}

// clientRoutes reports VIPs without a way to the clients. With dr and tun, the director sends
// nothing to clients, so only a reverse path filter needs the route.
func clientRoutes(f *Facts) (out []Finding) {
	for _, addr := range f.missing.cutOff {
		link, balanced, answers := f.places[addr], false, false
		for _, v := range f.Config.Virtuals {
			if v.MayHaveVIP(addr) {
				balanced = true
				answers = answers || usesNAT(v) && !v.HandMarked()
			}
		}
		filtered := addr.Is4() && f.rpFilter(link) > 0
		if balanced && !answers && !filtered {
			continue
		}
		out = append(out, Finding{
			Object: addr.String() + " on " + link,
			Reason: fmt.Sprintf("%s has neither a subnet nor a route, and there is no default route: clients there get no replies", link),
			Fix: fmt.Sprintf(`in [[vip]], write the address with the prefix length of its subnet, such as "%s", `+
				`and for clients in other subnets add routes = ["default via GATEWAY"]`,
				netip.PrefixFrom(addr, map[bool]int{true: 24, false: 64}[addr.Is4()])),
		})
	}
	return out
}

// natBypass notes virtual services with nat whose real servers share a subnet with the VIP. The
// director can't see their routes; if clients fail for this reason, the check "clients" says so.
func natBypass(f *Facts) (out []Finding) {
	for _, v := range f.config().Virtuals {
		addr := v.FirstVIP()
		for _, h := range f.Net.Held {
			beside := func(r config.Real) bool {
				return r.Forward == table.NAT && h.Addr.Contains(r.Addr.Addr()) && !f.holds(r.Addr.Addr())
			}
			if v.SNAT.Enabled || h.Loopback || !h.Addr.Contains(addr) || !slices.ContainsFunc(v.Reals, beside) {
				continue
			}
			out = append(out, Finding{
				Object: v.Name,
				Reason: fmt.Sprintf("the VIP and real servers with nat are both in %s: the servers reply directly to clients in that "+
					"subnet, and to all clients if the director is not their gateway; without source NAT, such connections fail", h.Addr.Masked()),
				Fix: "add " + f.Config.SNATAdvice(&v, addr, []netip.Prefix{h.Addr}) +
					` to the virtual service, or prepare the servers for forward = "dr" as in docs/forwarding.md`,
			})
			break
		}
	}
	return out
}
