package vip

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// metric6 is the default metric of an IPv6 route. With the usual 1024, the kernel would merge the route with one of
// another program into a multipath route.
const metric6 = 1023

// routing is a request to set the routes and rules that ipvsd has in the kernel.
type routing struct {
	KernelState
	log   *slog.Logger
	wants []Want              // the addresses that this machine has
	added map[netip.Addr]bool // those of them that were added just now
	keep  bool                // remove nothing: it may belong to an address of an earlier process
	share bool                // another director has addresses here: remove only what this process has wanted
}

// router keeps the routes and rules of the VIPs. They have the protocol host.RouteProtocol, and no others are removed.
// It reads the routes only once, because the tables may be huge. Later it adds each route again to see whether it exists.
type router struct {
	loaded bool
	routes []host.Route // that the kernel may have
	rules  bool         // the kernel may have some
	wanted map[any]bool // the routes and rules that this process has ever wanted
}

// spares reports whether a route or rule that is not wanted must stay.
func (r *router) spares(q routing, routeOrRule any) bool {
	return q.keep || q.share && !r.wanted[routeOrRule]
}

// entry is a route or rule that an address needs.
type entry[T any] struct {
	value T
	of    netip.Addr
	text  string
}

// Route applies the request. It returns the first error of each address. Errors of removing have the zero address.
func (r *router) Route(q routing) map[netip.Addr]error {
	if r.wanted == nil {
		r.wanted = map[any]bool{}
	}
	errs := map[netip.Addr]error{}
	fail := func(a netip.Addr, err error) { errs[a] = cmp.Or(errs[a], err) }
	if err := r.load(q.Links); err != nil {
		fail(netip.Addr{}, err)
	}
	routes, rules := subnetRoutes(q), []entry[host.Rule](nil)
	for _, w := range q.wants {
		a := w.Addr.Addr()
		for text := range strings.Lines(w.Routes) {
			e := entry[host.Route]{of: a, text: strings.TrimSpace(text)}
			route, err := host.ParseRoute(text, a.Is6())
			if err != nil {
				fail(a, fmt.Errorf("route %q: %w", e.text, err))
				continue
			}
			e.value = q.complete(route, w)
			routes = append(routes, e)
		}
		for text := range strings.Lines(w.Rules) {
			rule, err := host.ParseRule(text, a.Is6())
			if err != nil {
				fail(a, fmt.Errorf("rule %q: %w", strings.TrimSpace(text), err))
				continue
			}
			rules = append(rules, entry[host.Rule]{rule, a, strings.TrimSpace(text)})
		}
	}
	for _, e := range routes {
		r.wanted[e.value] = true
	}
	for _, e := range rules {
		r.wanted[e.value] = true
	}
	r.setRoutes(q, routes, fail)
	if r.rules || len(rules) > 0 {
		r.rules = r.setRules(q, rules, fail)
	}
	return errs
}

// RemoveOrphans removes the routes and rules of an earlier process if none of its addresses is left.
func (k *linux) RemoveOrphans(log *slog.Logger) error {
	if k.loaded && len(k.routes) == 0 && !k.rules {
		return nil
	}
	kernel, err := k.Read()
	if err != nil {
		return err
	}
	keep := slices.ContainsFunc(kernel.Held, func(h Held) bool { return h.Managed })
	return k.Route(routing{KernelState: kernel, log: log, keep: keep})[netip.Addr{}]
}

// complete fills in what the kernel or ip would, so that the route equals the one that is read back.
func (f KernelState) complete(r host.Route, w Want) host.Route {
	link, _ := f.Link(w.Interface)
	if r.Dev == "" && (r.OnLink || r.Via.IsLinkLocalUnicast() || w.Addr.Contains(r.Via)) {
		r.Dev = link.Name
	}
	if l, ok := f.Link(r.Dev); ok {
		r.Dev = l.Name
	}
	r.Table = cmp.Or(r.Table, link.table())
	switch {
	case r.To.Addr().Is6():
		r.Metric, r.Scope = cmp.Or(r.Metric, metric6), unix.RT_SCOPE_UNIVERSE
	case r.Type == unix.RTN_UNICAST && !r.Via.IsValid():
		r.Scope = cmp.Or(r.Scope, unix.RT_SCOPE_LINK)
	}
	return r
}

// table returns the routing table of the link's VRF.
func (l Link) table() uint32 { return cmp.Or(uint32(l.VRF.Table), unix.RT_TABLE_MAIN) }

// subnetRoutes returns a route for each subnet of a VIP that has no other one.
func subnetRoutes(q routing) (out []entry[host.Route]) {
	seen := map[host.Route]bool{}
	q.Held = slices.Clone(q.Held)
	for a := range q.added {
		q.Held = append(q.Held, Held{Addr: netip.PrefixFrom(a, a.BitLen()), Managed: true})
	}
	for _, w := range q.wants {
		r := host.Route{Type: unix.RTN_UNICAST, To: w.Addr.Masked(), Dev: w.Interface, Metric: Mark}
		if w.Addr.IsSingleIP() || seen[r] {
			continue
		}
		seen[r] = true
		link, _ := q.Link(w.Interface)
		if !link.Up || link.Loopback {
			continue
		}
		if found, ok := q.routeToSubnet(link, r.To); ok && (found.Protocol != host.RouteProtocol || found.Priority != Mark) {
			continue
		}
		if r.To.Addr().Is4() { // an IPv6 VIP is the last choice anyway
			r.Src = w.Addr.Addr()
			own := ownAddresses(q.Held, link.Name, false)
			if i := slices.IndexFunc(own, func(h Held) bool { return h.Addr.Overlaps(r.To) }); i >= 0 {
				r.Src = own[i].Addr.Addr()
			}
		}
		out = append(out, entry[host.Route]{q.complete(r, w), w.Addr.Addr(), fmt.Sprintf("%s dev %s", r.To, r.Dev)})
	}
	return out
}

// routeToSubnet asks the kernel for the route that leads to the whole subnet on this link, without a gateway.
func (f KernelState) routeToSubnet(l Link, subnet netip.Prefix) (netlink.Route, bool) {
	local := map[netip.Addr]bool{subnet.Addr(): subnet.Addr().BitLen()-subnet.Bits() > 1} // the first one may be special
	for _, h := range f.Held {
		local[h.Addr.Addr()] = true
	}
	neighbor := subnet.Addr()
	for local[neighbor] {
		neighbor = neighbor.Next()
	}
	r, ok := routeTo(l, neighbor)
	return r, ok && r.LinkIndex == l.Index && r.Gw == nil && prefixOf(r.Dst).Bits() <= subnet.Bits()
}

func (r *router) setRoutes(q routing, wanted []entry[host.Route], fail func(netip.Addr, error)) {
	needed := make(map[host.Route]bool, len(wanted))
	for _, e := range wanted {
		// The kernel keeps an IPv6 route when its source address is removed, but without the source.
		needed[e.value] = !e.value.Src.Is6() || !q.added[e.value.Src]
	}
	had := r.routes
	r.routes = nil
	for _, route := range had {
		anyDev := route
		anyDev.Dev = ""
		_, again := needed[route]
		if needed[route] || needed[anyDev] {
			continue
		}
		if r.spares(q, route) && !again {
			r.routes = append(r.routes, route)
			continue
		}
		switch err := q.send(netlink.RouteDel, route); {
		case err == nil:
			q.log.Info("route removed", "to", route.To, "table", route.Table)
		case !errors.Is(err, unix.ESRCH) && !errors.Is(err, unix.ENODEV):
			r.routes = append(r.routes, route)
			fail(netip.Addr{}, fmt.Errorf("remove the route to %s: %w", route.To, err))
		}
	}
	// A gateway may need one of the other routes.
	slices.SortStableFunc(wanted, func(a, b entry[host.Route]) int { return yesFirst(!a.value.Via.IsValid(), !b.value.Via.IsValid()) })
	for _, e := range wanted {
		r.routes = append(r.routes, e.value)
		// Unlike RouteAdd, this succeeds beside another program's route with the same metric, and goes before it.
		switch err := q.send(netlink.RouteAddEcmp, e.value); {
		case err == nil:
			q.log.Info("route added", "address", e.of, "route", e.text)
		case errors.Is(err, unix.EEXIST):
		case e.value.Via.IsValid() && (errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EHOSTUNREACH)):
			fail(e.of, fmt.Errorf("add the route %q: the gateway is in no subnet of this machine; "+
				"give the VIP a prefix length that includes it, or add onlink to the route", e.text))
		case e.value.Src.IsValid() && errors.Is(err, unix.EINVAL):
			fail(e.of, fmt.Errorf("add the route %q: %w; does this machine have %s?", e.text, err, e.value.Src))
		default:
			fail(e.of, fmt.Errorf("add the route %q: %w", e.text, err))
		}
	}
}

// send passes a route to a function of package netlink.
func (f KernelState) send(to func(*netlink.Route) error, r host.Route) error {
	link, ok := f.Link(r.Dev)
	if !ok && r.Dev != "" {
		return unix.ENODEV
	}
	route := netlink.Route{
		Type: int(r.Type), Dst: ipNet(r.To), Gw: r.Via.AsSlice(), Src: r.Src.AsSlice(), LinkIndex: link.Index,
		Priority: int(r.Metric), Table: int(r.Table), MTU: int(r.MTU), Scope: netlink.Scope(r.Scope), Protocol: host.RouteProtocol,
	}
	if r.OnLink {
		route.Flags = unix.RTNH_F_ONLINK
	}
	return to(&route)
}

// load finds the routes that an earlier process left. The kernel selects them.
func (r *router) load(links []Link) error {
	if r.loaded {
		return nil
	}
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("open a netlink socket: %w", err)
	}
	defer h.Close()
	_ = h.SetStrictCheck(true) // a kernel before 4.20 sends all routes
	found, err := bothFamilies(func(family int) ([]netlink.Route, error) {
		return h.RouteListFiltered(family, &netlink.Route{Protocol: host.RouteProtocol}, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PROTOCOL)
	})
	if err != nil {
		return fmt.Errorf("read routes: %w", err)
	}
	for _, n := range found {
		if n.Table == unix.RT_TABLE_LOCAL {
			continue // see AcceptPackets
		}
		if len(n.MultiPath) == 0 {
			n.MultiPath = []*netlink.NexthopInfo{{LinkIndex: n.LinkIndex, Gw: n.Gw, Flags: n.Flags}}
		}
		for _, hop := range n.MultiPath {
			route := host.Route{
				Type: uint32(n.Type), To: prefixOf(n.Dst), Via: addrOf(hop.Gw), Src: addrOf(n.Src), OnLink: hop.Flags&unix.RTNH_F_ONLINK != 0,
				Metric: uint32(n.Priority), Table: uint32(n.Table), MTU: uint32(n.MTU), Scope: uint32(n.Scope),
			}
			if i := slices.IndexFunc(links, func(l Link) bool { return l.Index == hop.LinkIndex }); i >= 0 {
				route.Dev = links[i].Name
			}
			r.routes = append(r.routes, route)
		}
	}
	r.loaded, r.rules = true, true
	return nil
}

// setRules adds the missing rules and removes ipvsd's other ones. It reports whether any may be left.
func (r *router) setRules(q routing, wanted []entry[host.Rule], fail func(netip.Addr, error)) (left bool) {
	found, err := bothFamilies(netlink.RuleList)
	if err != nil {
		fail(netip.Addr{}, fmt.Errorf("read rules: %w", err))
		return true
	}
	present := make(map[host.Rule]bool, len(wanted))
	for _, e := range wanted {
		present[e.value] = false
	}
	for _, n := range found {
		if n.Protocol != host.RouteProtocol {
			continue
		}
		rule := ruleOf(n)
		if !r.wanted[rule] {
			rule.Priority = 0 // the kernel may have chosen it
		}
		if _, ok := present[rule]; ok {
			present[rule] = true
		} else if r.spares(q, rule) {
			left = true
		} else if err := netlink.RuleDel(&n); err != nil && !errors.Is(err, unix.ENOENT) {
			left = true
			fail(netip.Addr{}, fmt.Errorf("remove the rule with priority %d: %w", n.Priority, err))
		} else {
			q.log.Info("rule removed", "priority", n.Priority, "table", n.Table)
		}
	}
	for _, e := range wanted {
		if present[e.value] {
			continue
		}
		if err := netlink.RuleAdd(netlinkRule(e.value)); err != nil {
			fail(e.of, fmt.Errorf("add the rule %q: %w", e.text, err))
			continue
		}
		present[e.value] = true
		q.log.Info("rule added", "address", e.of, "rule", e.text)
	}
	return left || len(wanted) > 0
}

func netlinkRule(r host.Rule) *netlink.Rule {
	n := netlink.NewRule()
	n.Family, n.Protocol, n.Table = unix.AF_INET, host.RouteProtocol, int(r.Table)
	n.Src, n.Dst, n.IifName, n.OifName = ipNet(r.From), ipNet(r.To), r.In, r.Out
	if r.IPv6 {
		n.Family = unix.AF_INET6
	}
	if r.Priority != 0 {
		n.Priority = int(r.Priority)
	}
	if r.Mask != 0 {
		n.Mark, n.Mask = r.Mark, &r.Mask
	}
	return n
}

func ruleOf(n netlink.Rule) host.Rule {
	r := host.Rule{
		IPv6: n.Family == unix.AF_INET6, From: prefixOf(n.Src), To: prefixOf(n.Dst), Mark: n.Mark,
		In: n.IifName, Out: n.OifName, Priority: uint32(n.Priority), Table: uint32(n.Table),
	}
	if n.Mask != nil {
		r.Mask = *n.Mask
	}
	return r
}

// bothFamilies returns what list finds for IPv4 and for IPv6, if the kernel has it.
func bothFamilies[T any](list func(family int) ([]T, error)) (all []T, _ error) {
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		found, err := dump(func() ([]T, error) { return list(family) })
		if err != nil && !errors.Is(err, unix.EAFNOSUPPORT) && !errors.Is(err, unix.EOPNOTSUPP) {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

func ipNet(p netip.Prefix) *net.IPNet {
	if !p.IsValid() {
		return nil
	}
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

func prefixOf(n *net.IPNet) netip.Prefix {
	if n == nil {
		return netip.Prefix{}
	}
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(addrOf(n.IP), bits)
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}
