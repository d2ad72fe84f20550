package movecheck

import (
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// Move is a planned move that has not begun yet.
type Move struct {
	group    string
	vips     []netip.Addr
	virtuals []config.Virtual
	slow     bool   // a program or the routers have to follow the VIPs, which takes time
	ready    func() // lets it begin

	// SuspendsForVIP reports whether the former holder keeps out a real server that lacks the VIP. It may be nil.
	SuspendsForVIP func(table.ServiceKey) bool
}

// MoveOf describes the move of a group away from a director that has these addresses. ready lets it begin.
func MoveOf(cfg *config.Config, group string, held []vip.Status, ready func()) Move {
	m := Move{group: group, virtuals: cfg.Virtuals, ready: ready}
	if i := slices.IndexFunc(cfg.Groups, func(g config.Group) bool { return g.Name == group }); i >= 0 {
		m.vips = cfg.Groups[i].VIPs
	}
	routed := func(a vip.Status) bool {
		return a.Interface == vip.Loopback && slices.Contains(m.vips, a.Addr.Addr())
	}
	m.slow = len(cfg.Cluster.Hooks.Active) > 0 || slices.ContainsFunc(held, routed)
	return m
}

// allowance returns for how long after the hook clients may still fail.
func (m Move) allowance() time.Duration {
	if m.slow {
		return followTime
	}
	return 0
}

// expectsFailures reports whether some clients of a destination fail on any successor, until it has found
// the real server that lacks the VIP, too.
func (m Move) expectsFailures(to served.Destination) bool {
	return m.SuspendsForVIP != nil && m.SuspendsForVIP(table.ByAddr(table.TCP, to.Addr))
}

// forwards reports whether IPVS passes the clients of a destination on. Any move breaks the connections to a program on
// the director itself, so its clients may wait for long before they open new ones.
func (m Move) forwards(to served.Destination) bool {
	protocol := table.TCP
	if to.UDP {
		protocol = table.UDP
	}
	return slices.ContainsFunc(m.virtuals, func(v config.Virtual) bool {
		allPorts := netip.AddrPortFrom(to.Addr.Addr(), 0)
		matches := v.Overlaps(config.PortOf(protocol, to.Addr)) || v.Overlaps(config.PortOf(protocol, allPorts))
		local := v.Discover == nil && !slices.ContainsFunc(v.Reals, func(r config.Real) bool { return !r.Addr.Addr().IsLoopback() })
		return (matches || v.HandMarked()) && !local
	})
}
