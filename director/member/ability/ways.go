package ability

import (
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// Ways are the ways to real servers that come with VIPs. They can't be tried beforehand.
type Ways struct {
	To      []netip.Prefix // see Networks
	Machine vip.KernelState
}

// Explain reports whether a check may have failed only because its way is still to come.
func (w Ways) Explain(s checker.Spec, r checker.Result) bool {
	silent := r.NoAnswer || s.Datagrams() || !s.Connects() && s.Type != checker.File // only TCP tells silence from a wrong answer
	return !r.OK && silent && w.leadTo(s.Target.Addr())
}

// leadTo reports whether one of the ways leads to an address, and is preferred to the machine's own subnets.
func (w Ways) leadTo(addr netip.Addr) bool {
	return slices.ContainsFunc(w.To, func(to netip.Prefix) bool {
		nearer := func(own vip.Held) bool {
			return !own.Managed && own.Addr.Contains(addr) && own.Addr.Bits() >= to.Bits()
		}
		return to.Contains(addr) && !slices.ContainsFunc(w.Machine.Held, nearer)
	})
}

// Networks returns the networks to which a director may have a route only while it holds the selected VIPs.
func Networks(cfg *config.Config, selected func(netip.Addr) bool) (list []netip.Prefix) {
	for _, v := range cfg.VIPs {
		if selected(v.Address.Addr()) {
			list = append(list, networksOf(v)...)
		}
	}
	anySelected := slices.ContainsFunc(cfg.Groups, func(g config.Group) bool { return slices.ContainsFunc(g.VIPs, selected) })
	if cfg.Cluster != nil && len(cfg.Cluster.Hooks.Active) > 0 && anySelected { // it may add any route
		list = append(list, netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0))
	}
	return list
}

// AllVIPs selects them all for Networks.
func AllVIPs(netip.Addr) bool { return true }

// networksOf leaves out tables that only the clients' packets use.
func networksOf(v config.VIP) []netip.Prefix {
	list, ipv6 := []netip.Prefix{v.Address.Masked()}, v.Address.Addr().Is6()
	tables := []uint32{0, unix.RT_TABLE_MAIN, unix.RT_TABLE_DEFAULT}
	for line := range strings.Lines(string(v.Rules)) {
		switch r, err := host.ParseRule(line, ipv6); {
		case err != nil, r.From.Bits() > 0, r.Mark != 0:
		case r.To.IsValid():
			list = append(list, r.To)
		default:
			tables = append(tables, r.Table)
		}
	}
	for line := range strings.Lines(string(v.Routes)) {
		if r, err := host.ParseRoute(line, ipv6); err == nil && slices.Contains(tables, r.Table) {
			list = append(list, r.To)
		}
	}
	return list
}
