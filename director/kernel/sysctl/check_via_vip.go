package sysctl

import (
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// ReplyInterface is an interface on which real servers answer checks with path
// = "vip". The replies come from the virtual service's address. While this host
// has that address too, the kernel drops them as spoofed by default.
type ReplyInterface struct {
	Interface string
	Strict    bool // its reverse path filter would drop them too
}

// Settings returns the settings that the interface needs, according to
// Documentation/networking/ip-sysctl.rst and fib_validate_source in the
// kernel's net/ipv4/fib_frontend.c.
func (a ReplyInterface) Settings() []Setting {
	conf := host.Sysctl("net/ipv4/conf/" + a.Interface + "/")
	out := []Setting{{conf + "accept_local", "1", `otherwise the kernel drops the replies to checks with path = "vip" as spoofed`}}
	if a.Strict {
		out = append(out, Setting{conf + "rp_filter", "2", `otherwise rp_filter drops the replies to checks with path = "vip"`})
	}
	return out
}

// ReadReplyInterfaces finds the interfaces from the routes to the real servers.
// root is /proc/sys. complete is false if a route is still missing. IPv6 has no
// such filter, and with nat the real servers answer from their own address.
func ReadReplyInterfaces(root string, cfg *config.Config) (links []ReplyInterface, complete bool) {
	if len(cfg.CheckServices) == 0 { // no check has path = "vip"
		return nil, true
	}
	type question struct{ real, virtual netip.Addr }
	asked := map[question]bool{}
	for _, v := range cfg.Virtuals {
		for _, r := range v.Reals {
			for _, c := range r.Checks() {
				if c.Spec.Via.IsValid() && r.Addr.Addr().Is4() && r.Forward != table.NAT {
					asked[question{r.Addr.Addr(), c.Spec.Target.Addr()}] = true
				}
			}
		}
	}
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, false
	}
	defer h.Close()
	complete = true
	sides := map[int]*routeInterface{} // by the interface's index
	strict := map[string]bool{}
	for q := range asked {
		s := routeInterfaceTo(h, root, sides, q.real)
		switch {
		case s == nil:
			complete = false
		case s.name != "lo":
			strict[s.name] = strict[s.name] || s.strict && !s.holds(q.virtual)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(strict)) {
		links = append(links, ReplyInterface{name, strict[name]})
	}
	return links, complete
}

// routeInterface has what decides whether an interface accepts IPv4 replies.
type routeInterface struct {
	name    string
	strict  bool // rp_filter is 1
	subnets []netip.Prefix
}

func (s routeInterface) holds(a netip.Addr) bool {
	return slices.ContainsFunc(s.subnets, func(p netip.Prefix) bool { return p.Bits() < 32 && p.Contains(a) })
}

// routeInterfaceTo returns the interface of the route to an address, or nil.
func routeInterfaceTo(h *netlink.Handle, root string, known map[int]*routeInterface, to netip.Addr) *routeInterface {
	routes, err := h.RouteGet(to.AsSlice())
	if err != nil || len(routes) == 0 {
		return nil
	}
	if s, ok := known[routes[0].LinkIndex]; ok {
		return s
	}
	link, err := net.InterfaceByIndex(routes[0].LinkIndex)
	if err != nil {
		return nil
	}
	s := &routeInterface{name: link.Name}
	addrs, _ := host.ReadAddrs()
	for _, a := range addrs {
		if a.LinkIndex == link.Index {
			s.subnets = append(s.subnets, a.Masked())
		}
	}
	all, _ := host.Sysctl("net/ipv4/conf/all/rp_filter").Get(root)
	own, _ := host.Sysctl("net/ipv4/conf/" + s.name + "/rp_filter").Get(root)
	s.strict = max(all, own) == "1" // the kernel takes the larger of the two
	known[routes[0].LinkIndex] = s
	return s
}
