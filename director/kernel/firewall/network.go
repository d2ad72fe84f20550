package firewall

import (
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// link is a network interface. The zero value is an unknown one.
type link struct {
	name  string
	index int
}

// network knows on which interfaces packets may arrive. The zero value knows none.
type network struct {
	links   map[int]link
	outer   []link                  // all but loopback, dummies, and ports of bridges and bonds
	subnets map[link][]netip.Prefix // of those
	onWire  map[link]bool           // those with Ethernet, which need neighbor discovery
	own     map[netip.Addr]bool
	route   func(netip.Addr) int // returns the index of the interface, or 0
}

// readNetwork leaves unknown what it cannot read.
func readNetwork() *network {
	n := &network{links: map[int]link{}, subnets: map[link][]netip.Prefix{}, onWire: map[link]bool{}}
	n.own, _ = host.Addresses()
	links, _ := host.ReadLinks()
	vrfs := host.VRFsOf(links)
	for _, l := range links {
		this := link{l.Attrs().Name, l.Attrs().Index}
		n.links[this.index] = this
		n.onWire[this] = l.Attrs().EncapType == "ether"
		_, inVRF := vrfs[this.index]
		if l.Attrs().EncapType != "loopback" && l.Type() != "dummy" && (l.Attrs().MasterIndex == 0 || inVRF) {
			n.outer = append(n.outer, this)
		}
	}
	if len(vrfs) > 0 {
		return n // routes depend on the VRF, and rules see its device: any interface is possible
	}
	addrs, _ := host.ReadAddrs()
	for _, a := range addrs {
		n.subnets[n.links[a.LinkIndex]] = append(n.subnets[n.links[a.LinkIndex]], a.Prefix)
	}
	known := map[netip.Addr]int{}
	n.route = func(to netip.Addr) int {
		if _, ok := known[to]; !ok {
			known[to] = 0
			if routes, _ := netlink.RouteGet(to.AsSlice()); len(routes) > 0 {
				known[to] = routes[0].LinkIndex
			}
		}
		return known[to]
	}
	return n
}

// linksTo returns the interfaces on which packets from an address may arrive.
func (n *network) linksTo(addr netip.Addr) []link {
	if n.route != nil && addr.IsValid() {
		if l, ok := n.links[n.route(addr)]; ok {
			return []link{l}
		}
	}
	return n.outer
}

// clientLinks returns the interfaces on which clients may reach a virtual address: those
// in its subnet, and that of the default route.
func (n *network) clientLinks(family table.Family, vip netip.Addr) []link {
	near := slices.DeleteFunc(slices.Clone(n.outer), func(l link) bool {
		return !slices.ContainsFunc(n.subnets[l], func(p netip.Prefix) bool { return p.Contains(vip) })
	})
	if len(near) == 0 {
		return n.outer
	}
	if far, ok := n.links[n.route(strangers[family])]; ok && !slices.Contains(near, far) {
		near = append(near, far)
	}
	return near
}

// named returns the interface with that name, or all that are possible.
func (n *network) named(name string) []link {
	if i := slices.IndexFunc(n.outer, func(l link) bool { return l.name == name }); i >= 0 && n.route != nil {
		return n.outer[i : i+1]
	}
	return n.outer
}
