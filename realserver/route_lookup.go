package realserver

import (
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// routeQuery is a question as `ip route get` asks it. It sends no packet.
type routeQuery struct {
	from, to netip.Addr // from is optional
	mark     uint32
}

// distantClient stands for the clients that need a default route. Addresses for documentation won't do:
// some machines have blackhole routes for them.
func distantClient(ipv6 bool) netip.Addr {
	if ipv6 {
		return netip.MustParseAddr("2000::")
	}
	return netip.MustParseAddr("1.0.0.0")
}

// nextHops returns where such a packet goes.
func (s State) nextHops(q routeQuery) []Route {
	if s.machine == nil { // another program has built the state, which has only default routes
		return filter(s.Routes, func(r Route) bool { return r.IPv6 == q.to.Is6() })
	}
	return s.hopsOf(s.machine.routeGet(q))
}

// hasLocalRoute reports whether the operator has made an address local by `ip route add local`.
func (s State) hasLocalRoute(addr netip.Addr) bool {
	return slices.ContainsFunc(s.ask().routeGet(routeQuery{to: addr}), func(r netlink.Route) bool {
		return r.Type == unix.RTN_LOCAL && r.Protocol != unix.RTPROT_KERNEL && r.Priority != standInMetric
	})
}

// routingMarks returns the firewall marks for which `ip rule` has a rule.
func (s State) routingMarks(ipv6 bool) (marks []uint32) {
	for _, r := range s.ask().ruleList(netlinkFamily(ipv6)) {
		if r.Mark != 0 {
			marks = with(marks, r.Mark)
		}
	}
	return marks
}

// gateways returns the next hops of the routes with a gateway in the main table, except for the default routes.
func (s State) gateways(ipv6 bool) []Route {
	routes := s.ask().routeList(netlinkFamily(ipv6))
	routes = filter(routes, func(r netlink.Route) bool { return r.Dst != nil && !r.Dst.IP.IsUnspecified() })
	return filter(s.hopsOf(routes), func(r Route) bool { return r.Gateway.IsValid() })
}

func (s State) hopsOf(routes []netlink.Route) (hops []Route) {
	for _, r := range routes {
		add := func(gateway net.IP, link int) {
			addr, _ := netip.AddrFromSlice(gateway)
			hops = with(hops, Route{IPv6: r.Family == netlink.FAMILY_V6, Gateway: addr.Unmap(), Link: s.linkNames[link]})
		}
		if len(r.MultiPath) == 0 {
			add(r.Gw, r.LinkIndex)
		}
		for _, hop := range r.MultiPath {
			add(hop.Gw, hop.LinkIndex)
		}
	}
	return hops
}

func netlinkFamily(ipv6 bool) int {
	if ipv6 {
		return netlink.FAMILY_V6
	}
	return netlink.FAMILY_V4
}

func leavesBy(hops []Route, link string) bool {
	return slices.ContainsFunc(hops, func(r Route) bool { return r.Link == link })
}
