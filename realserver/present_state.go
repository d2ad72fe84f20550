package realserver

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// State is the current state of the node.
type State struct {
	Links   map[string]Link
	Addrs   []Addr
	Ports   []Port // for GUE
	Sysctls map[host.Sysctl]string
	Routes  []Route        // default routes
	Proxies []Proxy        // IPv6 neighbor proxy entries
	Balance []LocalService // virtual services of this node's own IPVS
	Held    []Addr         // addresses that a director on this node added

	machine       machine        // nil if another program has built the state
	linkNames     map[int]string // by index
	hostScoped    []Addr         // the addresses with scope host
	balancesMarks bool           // IPVS has a virtual service for a firewall mark

	balancesWithoutNAT bool // IPVS has a real server with dr or tun

	managerRuns  func() bool                                               // see Node.AddressManagerRuns
	isSingle     func(netip.Addr) bool                                     // see Node.IsSingleDirector
	otherHolders func(string, []netip.Addr) (map[netip.Addr]string, error) // see Node.OtherHolders
}

// Link is a network interface.
type Link struct {
	Up       bool
	Loopback bool

	kind      string // as in `ip link add type`
	noARP     bool   // it exchanges no ARP packets with other machines, or leaves that to its bridge or bond
	anyRemote bool   // it is an IPv4 tunnel that takes packets from every machine
}

// Addr is an address on an interface. Only IPv4 addresses have labels.
type Addr struct {
	Prefix netip.Prefix `json:"prefix"`
	Link   string       `json:"link"`
	Label  string       `json:"label,omitempty"`
}

// Route is a default route.
type Route struct {
	IPv6    bool
	Gateway netip.Addr
	Link    string
}

// Proxy is an IPv6 address for which the node answers neighbor solicitations on a link.
type Proxy struct {
	Addr netip.Addr
	Link string
}

// LocalService is a virtual service in the node's own IPVS table.
type LocalService struct {
	Protocol string
	Service  netip.AddrPort
	Reals    []LocalReal
}

// LocalReal is a real server of a LocalService.
type LocalReal struct {
	Addr    netip.Addr
	Serving bool // its weight is above 0
}

// linkOf returns the interface of a per-interface sysctl, or "" for all, default and
// other sysctls.
func linkOf(key host.Sysctl) string {
	parts := strings.Split(string(key), "/")
	if len(parts) != 5 || parts[2] != "conf" || parts[3] == "all" || parts[3] == "default" {
		return ""
	}
	return parts[3]
}

func conf4(link, name string) host.Sysctl { return host.Sysctl("net/ipv4/conf/" + link + "/" + name) }

func conf6(link, name string) host.Sysctl { return host.Sysctl("net/ipv6/conf/" + link + "/" + name) }

// find returns the first entry with this address that ok accepts, on any interface.
func (s State) find(addr netip.Addr, ok func(Addr) bool) (Addr, bool) {
	i := slices.IndexFunc(s.Addrs, func(a Addr) bool { return a.Prefix.Addr() == addr && ok(a) })
	if i < 0 {
		return Addr{}, false
	}
	return s.Addrs[i], true
}

// has reports whether the link has exactly this address. It ignores labels.
func (s State) has(want Addr) bool { return indexAddr(s.Addrs, want) >= 0 }

// indexAddr returns the index of the address in the list, or -1. It ignores labels.
func indexAddr(list []Addr, want Addr) int {
	return slices.IndexFunc(list, func(a Addr) bool { return a.Prefix == want.Prefix && a.Link == want.Link })
}

// isCard reports whether an interface exchanges ARP packets with other machines. Bonds, bridges and VLANs count.
func (s State) isCard(link string) bool {
	l := s.Links[link]
	return l.Up && !l.noARP && !holdsVIPs(link)
}

func (s State) cards() []string { return filter(slices.Sorted(maps.Keys(s.Links)), s.isCard) }

func (s State) hasIPv4(link string) bool {
	return slices.ContainsFunc(s.Addrs, func(a Addr) bool { return a.Link == link && a.Prefix.Addr().Is4() })
}

// ownAddrs returns the addresses of one IP version by which other machines may know this one.
func (s State) ownAddrs(ipv6 bool) []Addr {
	return filter(s.Addrs, func(a Addr) bool {
		addr := a.Prefix.Addr()
		return a.Link != "lo" && addr.Is6() == ipv6 && addr.IsGlobalUnicast()
	})
}
