package realserver

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Method is how the director forwards packets to this real server.
type Method string

const (
	DR  Method = "dr"
	TUN Method = "tun"
	GUE Method = "gue" // tun, inside of UDP
	GRE Method = "gre"
	NAT Method = "nat"
)

// otherNames are the names of methods in other programs.
var otherNames = map[string]Method{
	"gate": DR, "droute": DR, "dsr": DR, "masq": NAT, "masquerade": NAT, "ipip": TUN, "tunnel": TUN, "tunneling": TUN,
}

// VIP is a virtual address and its forwarding method.
type VIP struct {
	Addr   netip.Addr `json:"address"`
	Method Method     `json:"method"`
}

// vipLinks has the interfaces for IPv4 and IPv6 VIPs. With nat, no interface has the VIP.
var vipLinks = map[Method][2]string{
	DR:  {"lo", "lo"},
	TUN: {"tunl0", "ip6tnl0"},
	GUE: {"tunl0", "ip6tnl0"},
	GRE: {"gre0", "ip6gre0"},
}

// Link returns the interface that must have the VIP, or "" if none may have it.
func (v VIP) Link() string {
	if v.Addr.Is4() {
		return vipLinks[v.Method][0]
	}
	return vipLinks[v.Method][1]
}

// tunnels maps each tunnel interface to its kernel module. Loading the module creates
// the interface.
var tunnels = map[string]string{"tunl0": "ipip", "ip6tnl0": "ip6_tunnel", "gre0": "ip_gre", "ip6gre0": "ip6_gre"}

// headers is the number of bytes that each kind of tunnel adds to an IPv4 packet.
var headers = map[Method]int{TUN: 20, GUE: 32, GRE: 24}

// Port is a UDP port from which the kernel takes packets of a GUE tunnel.
type Port struct {
	Number uint16 `json:"number"`
	IPv6   bool   `json:"ipv6,omitempty"`
}

// DefaultPort is the port that IANA assigned to GUE.
const DefaultPort = 6080

// Options are the operator's options, not yet validated.
type Options struct {
	VIPs    []string
	Method  string   // "": dr
	Port    uint16   // gue: UDP port; 0: the one in use, or DefaultPort
	Gateway string   // nat: the director's address on the real servers' side; "": not checked
	Retry   []string // lists of TCP ports such as "80,443", or "none"

	// Without these two, a setup that names a VIP or nat persists where it can.
	Persist   bool // fail if it can't
	Temporary bool // don't persist
}

// Goal is the validated and sorted setup that the operator asked for.
type Goal struct {
	VIPs    []VIP      `json:"vips,omitempty"`
	Port    uint16     `json:"port,omitempty"`    // gue: UDP port; 0: DefaultPort
	NAT     bool       `json:"nat,omitempty"`     // some packets arrive by nat
	Gateway netip.Addr `json:"gateway,omitzero"`  // nat: required gateway of the default route
	Persist bool       `json:"persist,omitempty"` // keep the setup across reboots
	Retry   []uint16   `json:"retry,omitempty"`   // TCP ports whose clients retry instead of being refused

	Temporary bool `json:"-"` // see Options
}

func (g Goal) empty() bool { return len(g.VIPs) == 0 && !g.NAT }

func (g Goal) index(addr netip.Addr) int {
	return slices.IndexFunc(g.VIPs, func(v VIP) bool { return v.Addr == addr })
}

func (g Goal) has(addr netip.Addr) bool { return g.index(addr) >= 0 }

// Goal validates the options. The error lists all mistakes.
func (o Options) Goal() (Goal, error) {
	goal := Goal{Persist: o.Persist, Temporary: o.Temporary}
	var errs []error
	method := Method(o.Method)
	switch method {
	case "":
		method = DR
	case GUE:
		goal.Port = o.Port
	case DR, TUN, GRE, NAT:
	default:
		hint := ""
		if meant := otherNames[strings.ToLower(o.Method)]; meant != "" {
			hint = fmt.Sprintf("; did you mean %s?", meant)
		}
		errs = append(errs, fmt.Errorf("method %q: use dr, tun, gue, gre or nat%s", o.Method, hint))
	}
	goal.NAT = method == NAT
	for _, text := range o.VIPs {
		addr, err := parseVIP(text)
		if err != nil {
			errs = append(errs, fmt.Errorf("vip %s: %v", text, err))
			continue
		}
		goal.VIPs = with(goal.VIPs, VIP{addr, method})
	}
	if o.Gateway != "" {
		addr, err := netip.ParseAddr(o.Gateway)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("gateway %s: not an IP address", o.Gateway))
		case method != NAT:
			errs = append(errs, errors.New("gateway: only for method nat; with other methods, replies bypass the director"))
		default:
			goal.Gateway = addr
		}
	}
	ports, err := parseRetry(o.Retry)
	if len(ports) > 0 && method == NAT {
		err = errRetryWithNAT
	}
	goal.Retry = ports
	errs = append(errs, err)
	slices.SortFunc(goal.VIPs, VIP.compare)
	return goal, errors.Join(errs...)
}

func parseVIP(text string) (netip.Addr, error) {
	addr, err := netip.ParseAddr(text)
	if err != nil {
		if prefix, err := netip.ParsePrefix(text); err == nil {
			return addr, fmt.Errorf("give the address alone, %s; it always gets a host mask, /%d",
				prefix.Addr(), prefix.Addr().BitLen())
		}
		return addr, errors.New("not an IP address")
	}
	switch {
	case addr.Is4In6():
		return addr, fmt.Errorf("write it as %s", addr.Unmap())
	case addr.Zone() != "" || addr.IsLinkLocalUnicast():
		return addr, errors.New("link-local: it is not unique and cannot be a VIP")
	case addr.IsUnspecified():
		return addr, errors.New("the unspecified address cannot be a VIP")
	case addr.IsLoopback():
		return addr, errors.New("a loopback address cannot be reached from a director")
	case addr.IsMulticast() || addr == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return addr, errors.New("IPVS balances unicast addresses only")
	}
	return addr, nil
}

func (v VIP) compare(other VIP) int { return v.Addr.Compare(other.Addr) }

// Extend returns g with more added to it. The method of a VIP and the port in use cannot change.
// Retry is replaced, unless it is nil in more.
func (g Goal) Extend(more Goal) (Goal, error) {
	out := Goal{
		VIPs:    slices.Clone(g.VIPs),
		Port:    cmp.Or(more.Port, g.Port),
		NAT:     g.NAT || more.NAT,
		Gateway: cmp.Or(more.Gateway, g.Gateway),
		Persist: g.Persist || more.Persist,
		Retry:   g.Retry,
	}
	if more.Retry != nil {
		out.Retry = more.Retry
	}
	var errs []error
	if old := cmp.Or(g.Port, DefaultPort); cmp.Or(more.Port, old) != old && slices.ContainsFunc(g.VIPs, func(v VIP) bool { return v.Method == GUE }) {
		errs = append(errs, fmt.Errorf("port %d: the tunnels of this machine use port %d; run `ipvsd realserver teardown` first",
			more.Port, old))
	}
	for _, vip := range more.VIPs {
		i := out.index(vip.Addr)
		switch {
		case i < 0:
			out.VIPs = append(out.VIPs, vip)
		case out.VIPs[i].Method != vip.Method:
			errs = append(errs, fmt.Errorf("vip %s is set up with method %s, not %s; "+
				"add --method %[2]s, or to change the method, run `ipvsd realserver teardown` first", vip.Addr, out.VIPs[i].Method, vip.Method))
		}
	}
	slices.SortFunc(out.VIPs, VIP.compare)
	return out, errors.Join(errs...)
}
