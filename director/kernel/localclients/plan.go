package localclients

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const (
	maxServices = 16 // of one family; each forwarded packet passes all rules
	loopback    = 1  // the index of lo

	// tunnelMTU leaves room for a tunnel's header on nearly every path. A local client can't discover the path's MTU: the
	// kernel looks up the route for that without the ports, and so misses ours.
	tunnelMTU = 1280
)

// routing is what one address family needs. The zero value leaves the kernel its own rule.
type routing struct {
	rules  []netlink.Rule // in the order in which they can be added, so the one in front is the last
	routes []netlink.Route
}

// machine is what a plan needs to know about this machine.
type machine struct {
	own   map[netip.Addr]bool
	wayTo func(netip.Addr) (way, error)
}

// way is how this machine reaches a real server.
type way struct {
	link   int
	source netip.Addr
	strict bool // link has a strict reverse path filter
}

func readMachine() (machine, error) {
	own, err := host.Addresses()
	return machine{own: own, wayTo: readWay}, err
}

func readWay(to netip.Addr) (way, error) {
	_, route, err := host.NextHop(to, nil)
	if err != nil {
		return way{}, err
	}
	link, err := netlink.LinkByIndex(route.LinkIndex)
	if err != nil {
		return way{}, err
	}
	filter := func(name string) string {
		value, _ := host.Sysctl("net/ipv4/conf/" + name + "/rp_filter").Get(host.ProcSys) // its default is 0
		return value
	}
	source, _ := netip.AddrFromSlice(route.Src)
	return way{route.LinkIndex, source.Unmap(), max(filter("all"), filter(link.Attrs().Name)) == "1"}, nil
}

func (m machine) isLocal(r table.Real) bool {
	return m.own[r.Addr.Addr()] || r.Addr.Addr().IsLoopback()
}

// servers returns a real server with dr or tun on another machine, if there is one, and whether one is on this machine.
func (m machine) servers(v config.Virtual) (remote netip.Addr, local bool) {
	note := func(r table.Real) {
		if m.isLocal(r) {
			local = true
		} else if r.Forward != table.NAT && !remote.IsValid() {
			remote = r.Addr.Addr()
		}
	}
	for _, r := range v.Reals {
		note(r.Real)
	}
	if v.Fallback != nil {
		note(*v.Fallback)
	}
	return remote, local
}

func hasTunnel(v config.Virtual) bool {
	inReals := slices.ContainsFunc(v.Reals, func(r config.Real) bool { return r.Forward == table.Tun })
	return inReals || v.Fallback != nil && v.Fallback.Forward == table.Tun
}

// servedOnlyHere returns the TCP services over IPv4 in which only servers on this machine have a weight, as on the standby
// of two servers. Their new connections must take the kernel's own route: on any other, a closed port sends no reset.
func (m machine) servedOnlyHere(virtuals []config.Virtual, d decide.Decision) map[table.ServiceKey]bool {
	result := map[table.ServiceKey]bool{}
	for i := range virtuals {
		key := virtuals[i].Service.ServiceKey
		if key.Protocol != table.TCP || key.Family != table.IPv4 || !m.own[key.Addr.Addr()] {
			continue
		}
		anywhere, elsewhere := false, false
		for _, r := range d.Of(key).Entry.Reals {
			anywhere = anywhere || r.Weight > 0
			elsewhere = elsewhere || r.Weight > 0 && !m.isLocal(r)
		}
		result[key] = anywhere && !elsewhere
	}
	return result
}

// target is a VIP whose services need rules.
type target struct {
	vip      netip.Addr
	services []table.ServiceKey
	remote   netip.Addr // one of their real servers
	local    bool       // one of them is on this machine
	tunnel   bool       // one of them has tun
}

// targets also returns why local clients can't reach some services.
func (m machine) targets(family table.Family, virtuals []config.Virtual) (list []target, _ error) {
	var unfit []string
	for _, v := range virtuals {
		key := v.Service.ServiceKey
		remote, local := m.servers(v)
		if key.Family != family || !remote.IsValid() || key.Addr.Addr().IsLoopback() {
			continue
		}
		if key.Addr.Port() == 0 || key.Protocol == table.SCTP {
			unfit = append(unfit, v.Name)
			continue
		}
		i := slices.IndexFunc(list, func(t target) bool { return t.vip == key.Addr.Addr() })
		if i < 0 {
			i, list = len(list), append(list, target{vip: key.Addr.Addr(), remote: remote})
		}
		list[i].services = append(list[i].services, key)
		list[i].local = list[i].local || local
		list[i].tunnel = list[i].tunnel || hasTunnel(v)
	}
	if len(unfit) > 0 {
		return list, fmt.Errorf("it can't work with a firewall mark, port 0 or SCTP, as in %s", config.JoinNames(unfit))
	}
	return list, nil
}

// plan returns the routing for one family, and why local clients can't reach some services with it.
func (m machine) plan(family table.Family, virtuals []config.Virtual, onlyHere map[table.ServiceKey]bool) (routing, error) {
	targets, obstacles := m.targets(family, virtuals)
	var want routing
	var vips netip.Prefix
	for _, t := range targets {
		route, err := m.routeFor(t)
		if err != nil {
			obstacles = errors.Join(obstacles, fmt.Errorf("%s: %w", t.vip, err))
			continue
		}
		want.routes, vips = append(want.routes, route), widened(vips, t.vip)
		for _, key := range t.services {
			want.rules = append(want.rules, serviceRule(key, route.Src, onlyHere[key]))
		}
		if len(want.rules) > maxServices {
			return routing{}, fmt.Errorf("it can't work with more than %d %s services that use dr or tun", maxServices, family)
		}
	}
	if len(want.rules) == 0 {
		return routing{}, obstacles
	}
	for _, r := range want.routes {
		if ipNet(vips).Contains(r.Src) { // another program's rule could then precede the table "local" for this address
			return routing{}, fmt.Errorf("the VIPs' common prefix %s contains this machine's address %s", vips, r.Src)
		}
	}
	want.rules = append(want.rules, commonRules(family, vips)...)
	return want, obstacles
}

// routeFor returns the route to a VIP. It gives a client its source, and validates the answers. IPVS chooses another one
// for a remote server, but keeps it for a server on this machine.
func (m machine) routeFor(t target) (netlink.Route, error) {
	w, err := m.wayTo(t.remote)
	switch {
	case err != nil:
		return netlink.Route{}, fmt.Errorf("find the route to %s: %w", t.remote, err)
	case !w.source.IsValid() || w.source == t.vip || w.source.Is4() != t.vip.Is4():
		return netlink.Route{}, fmt.Errorf("this machine has no address of its own toward %s", t.remote)
	case t.local && t.vip.Is4() && w.strict:
		return netlink.Route{}, errors.New("with a real server on this machine, rp_filter must be 0 or 2")
	}
	route := netlink.Route{
		Dst: ipNet(single(t.vip)), Src: w.source.AsSlice(), LinkIndex: w.link,
		Type: unix.RTN_UNICAST, Table: ownTable, Protocol: unix.RTPROT_KERNEL,
	}
	if t.tunnel {
		route.MTU = tunnelMTU
	}
	switch {
	case !t.local || !m.own[t.vip]: // without the VIP, a local server can't answer; the active director's can
	case t.vip.Is6():
		route.Type = unix.RTN_LOCAL
	default:
		route.LinkIndex = loopback // it delivers locally, although the route's type is unicast
	}
	return route, nil
}

// widened returns the longest prefix that contains both.
func widened(p netip.Prefix, addr netip.Addr) netip.Prefix {
	if !p.IsValid() {
		return single(addr)
	}
	for !p.Contains(addr) {
		p, _ = p.Addr().Prefix(p.Bits() - 1) // they have one family
	}
	return p
}

func single(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}
