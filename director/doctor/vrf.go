package doctor

import (
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

func (f *Facts) hasVRFs() bool {
	return slices.ContainsFunc(f.Net.Links, func(l vip.Link) bool { return l.VRF.Name != "" })
}

// ipvsRoute is the route on which IPVS sends packets to a real server.
type ipvsRoute struct {
	link           vip.Link
	gateway, local bool
}

// readIPVSRoutes looks up the routes to the real servers in the default VRF, as IPVS
// does for all packets (do_output_route4 in ip_vs_xmit.c).
func (f *Facts) readIPVSRoutes() {
	if !f.hasVRFs() {
		return
	}
	f.ipvsRoutes = map[netip.Addr]ipvsRoute{}
	for _, v := range f.config().Virtuals {
		for _, r := range v.Reals {
			hop, found, _ := host.NextHop(r.Addr.Addr(), nil)
			if !hop.IsValid() {
				continue
			}
			route := ipvsRoute{gateway: hop != r.Addr.Addr(), local: found.Type == unix.RTN_LOCAL}
			if i := slices.IndexFunc(f.Net.Links, func(l vip.Link) bool { return l.Index == found.LinkIndex }); i >= 0 {
				route.link = f.Net.Links[i]
			}
			f.ipvsRoutes[r.Addr.Addr()] = route
		}
	}
}

// realsInVRFs checks that IPVS has a route into the VRF of each real server.
func realsInVRFs(f *Facts) (out []Finding) {
	if !f.hasVRFs() {
		return nil
	}
	links, told := f.Net.Interfaces(), map[netip.Prefix]bool{}
	for _, v := range f.config().Virtuals {
		place := f.places[v.FirstVIP()]
		if v.HandMarked() && len(f.addresses) > 0 {
			place = f.places[f.addresses[0]]
		}
		clients, _ := f.Net.Link(place)
		for _, r := range v.Reals {
			vrf, to := f.missedVRF(links, clients.VRF, r)
			if vrf.Name == "" || told[to] {
				continue
			}
			told[to] = true
			finds, family := "no route", ""
			if route, ok := f.ipvsRoutes[r.Addr.Addr()]; ok {
				finds = "a route through " + route.link.Name
			}
			if to.Addr().Is6() {
				family = " -6"
			}
			out = append(out, Finding{
				Object: to.String(),
				Reason: fmt.Sprintf("the real server %s is in the VRF %s, but IPVS looks in the default VRF and finds %s", r.Addr.Addr(), vrf.Name, finds),
				Fix:    fmt.Sprintf("ip%s rule add pref 2000 iif lo to %s lookup %d", family, to, vrf.Table),
			})
		}
	}
	return out
}

// missedVRF returns the VRF of a real server if IPVS's route doesn't lead there, and the
// destination for a rule that mends it. clients is the VRF of the virtual address.
func (f *Facts) missedVRF(links host.Interfaces, clients host.VRF, r config.Real) (host.VRF, netip.Prefix) {
	addr := r.Addr.Addr()
	alone := netip.PrefixFrom(addr, addr.BitLen())
	route, hasRoute := f.ipvsRoutes[addr]
	near := slices.DeleteFunc(slices.Clone(links), func(l host.Interface) bool { return !l.HasSubnet(addr) })
	i := slices.IndexFunc(near, func(l host.Interface) bool { return l.VRF == clients })
	switch {
	case route.local, hasRoute && clients.Name == "":
		return host.VRF{}, alone
	case hasRoute && route.link.VRF == clients && (route.link.Name != clients.Name || r.Forward != table.DR):
		return host.VRF{}, alone // a route to the VRF's own device is not enough for dr
	case i < 0 && hasRoute && (!route.gateway || r.Forward == table.Tun):
		return host.VRF{}, alone // it is in another VRF than its clients
	case len(near) == 1 && (i == 0 || !hasRoute):
		subnet := slices.IndexFunc(near[0].Addrs, func(p netip.Prefix) bool { return p.Contains(addr) })
		return near[0].VRF, near[0].Addrs[subnet].Masked()
	}
	return clients, alone // behind a router, or in a subnet that another VRF needs, too
}
