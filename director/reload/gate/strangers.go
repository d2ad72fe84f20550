package gate

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// askSegment finds the new addresses of a group for which another machine answers. A holder would take them at once. A
// group without one waits until they are silent, which is how it replaces another program.
func (g *Gate) askSegment(ctx context.Context, v *Verdict, machine vip.KernelState, wants []vip.Want, hasHolder bool) {
	added := map[string][]netip.Addr{}
	for _, w := range wants {
		if _, known := g.now.Addresses.VIPs[w.Addr.Addr()]; !known {
			added[w.Interface] = append(added[w.Interface], w.Addr.Addr())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(added)) {
		link, _ := machine.Link(name)
		answers, err := vip.FindStrangers(ctx, machine, link, added[name])
		if err != nil && slices.ContainsFunc(texts(added[name]), g.needs) {
			g.refuseAddresses(v, added[name], 0, "another machine may still have %s: %v", err)
		} else if err != nil {
			v.Warnings = append(v.Warnings, fmt.Sprintf("could not check whether another machine has %s: %v", names(added[name]), err))
		}
		for _, a := range answers {
			why := fmt.Sprintf("%s answers for it on %s", net.HardwareAddr(a.MAC[:]), name)
			switch {
			case slices.ContainsFunc(g.peers(), func(p core.PeerStatus) bool { return slices.Contains(p.MACs, core.MAC(a.MAC)) }):
			case hasHolder:
				g.refuseTaken(v, link, a, why)
			default:
				v.Warnings = append(v.Warnings, fmt.Sprintf("%s belongs to another machine: %s", a.Addr, why))
			}
		}
	}
}

// refuseTaken refuses an address for which another machine answers.
func (g *Gate) refuseTaken(v *Verdict, link vip.Link, answer vip.Announcement, why string) {
	addr := answer.Addr
	text := fmt.Sprintf("%s belongs to another machine: %s; ", addr, why)
	wait := Wait{For: "the other machine releases the address within a minute,", Limit: time.Minute}
	wait.Ends = func(ctx context.Context) error { return vip.AwaitSilence(ctx, link, answer) }
	needed := needsMachine(g.cfg, addr) || g.question.Running != nil && needsMachine(g.question.Running, addr)
	if needed || g.isRealServer(addr) || isGateway(addr) {
		text += "it is a gateway, a witness or a real server"
		wait, v.Final = Wait{}, true
	} else {
		text += `if that is a real server, run "ipvsd realserver setup --vip ` + addr.String() + `" there ` +
			"(add --method unless it uses dr)"
	}
	v.refuse(g.problem(0, text, "the configuration"), wait, addr.String())
}

// needsMachine reports whether a file names an address as a witness or a gateway.
func needsMachine(cfg *config.Config, addr netip.Addr) bool {
	named := slices.Clone(cfg.Cluster.Witnesses)
	for _, t := range cfg.Cluster.Tracks {
		named = append(named, t.Gateway)
	}
	for _, v := range cfg.VIPs {
		for line := range strings.Lines(string(v.Routes)) {
			route, _ := host.ParseRoute(line, v.Address.Addr().Is6()) // the file is valid
			named = append(named, route.Via)
		}
	}
	return slices.ContainsFunc(named, func(a netip.Addr) bool { return a.WithZone("") == addr })
}

func (g *Gate) isRealServer(addr netip.Addr) bool {
	for pair := range g.now.Fingerprints {
		if pair.Real.Addr() == addr {
			return true
		}
	}
	return slices.ContainsFunc(g.cfg.Virtuals, func(v config.Virtual) bool {
		return slices.ContainsFunc(v.Reals, func(r config.Real) bool { return r.Addr.Addr() == addr })
	})
}

// isGateway reports whether a route in any table uses an address, or may do so.
func isGateway(addr netip.Addr) (found bool) {
	ip := net.IP(addr.AsSlice())
	err := netlink.RouteListFilteredIter(netlink.FAMILY_ALL, &netlink.Route{}, netlink.RT_FILTER_TABLE, func(r netlink.Route) bool {
		found = ip.Equal(r.Gw) || slices.ContainsFunc(r.MultiPath, func(hop *netlink.NexthopInfo) bool { return ip.Equal(hop.Gw) })
		return !found
	})
	return found || err != nil
}
