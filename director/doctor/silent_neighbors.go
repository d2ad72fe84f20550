package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/member/ability"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// askSegments finds out whether this director is on the segment of its VIPs. A standby asks for one VIP of each interface.
// Switches may keep two directors apart, or the holder may be the one that is cut off, so any other neighbor's answer counts, too.
func (f *Facts) askSegments(ctx context.Context, e ability.Examination, found ability.Obstacles) {
	for _, l := range f.Net.Links {
		onLink := func(addr netip.Addr) bool {
			return f.places[addr] == l.Name && slices.ContainsFunc(f.Net.Held, func(h vip.Held) bool {
				return h.Interface == l.Name && !h.Managed && h.Addr.Contains(addr) // otherwise routers bring it here
			})
		}
		elsewhere := slices.IndexFunc(e.Elsewhere, onLink)
		cutOff := ability.Obstacle{Level: core.ServesNobody, Why: fmt.Sprintf("no neighbor answers on %s: is it in the VLAN of the VIP?", l.Name)}
		switch {
		case !l.Ethernet || !l.Carrier: // the election knows an interface without a carrier
			continue
		case elsewhere >= 0:
			if !f.silent(ctx, l, e.Elsewhere[elsewhere:elsewhere+1]) {
				continue
			}
		case slices.ContainsFunc(e.CutOff, onLink):
		case slices.ContainsFunc(e.Disputed, onLink) && len(f.knownNeighbors(l)) > 0:
			cutOff.Level = core.ServesUnknown // its neighbors may be clients that have gone
		default:
			continue
		}
		if !f.silent(ctx, l, f.knownNeighbors(l)) {
			continue
		}
		for _, addr := range slices.Concat(e.Elsewhere, e.CutOff, e.Disputed) {
			if f.places[addr] == l.Name {
				found.Add(addr.String(), cutOff.Level, cutOff.Why)
			}
		}
	}
}

// knownNeighbors returns a few machines that should be on an interface's segment, gateways first.
func (f *Facts) knownNeighbors(l vip.Link) (list []netip.Addr) {
	const most = 3
	add := func(addr netip.Addr) {
		if addr.IsValid() && len(list) < most && !slices.Contains(list, addr) && f.places[addr] == "" {
			list = append(list, addr)
		}
	}
	for _, d := range f.Net.Defaults {
		if d.Interface == l.Name {
			add(d.Gateway)
		}
	}
	entries, _ := host.NeighborsOn(l.Index) // then the gateways must do
	for _, state := range []int{netlink.NUD_REACHABLE, netlink.NUD_STALE | netlink.NUD_DELAY | netlink.NUD_PROBE} {
		for _, n := range entries {
			if addr, _ := netip.AddrFromSlice(n.IP); n.State&state != 0 {
				add(addr.Unmap())
			}
		}
	}
	return list
}

// silent reports whether none of the addresses answers, in two tries. Requests that can't be sent prove nothing.
func (f *Facts) silent(ctx context.Context, l vip.Link, addrs []netip.Addr) bool {
	var own []netip.Prefix
	for _, h := range f.Net.Held {
		if h.Interface == l.Name && !h.Managed && (h.Addr.Addr().IsLinkLocalUnicast() || slices.ContainsFunc(addrs, h.Addr.Contains)) {
			own = append(own, h.Addr)
		}
	}
	for try := 0; try < 2 && len(addrs) > 0; try++ {
		if answers, err := vip.AskNeighbors(ctx, l, addrs, own); err != nil || ctx.Err() != nil || len(answers) > 0 {
			return false
		}
	}
	return true
}

// askRealServers finds the virtual services whose real servers pass checks that go elsewhere, but can't be reached.
func (f *Facts) askRealServers(ctx context.Context, unproven map[string][]netip.Addr, found ability.Obstacles) {
	const most = 8 // real servers in one round
	unreachable := map[netip.Addr]string{}
	ask := func(addr netip.Addr) string {
		if _, asked := unreachable[addr]; asked || len(unreachable) == most {
			return unreachable[addr]
		}
		why := ""
		switch l, neighbor, err := f.routeTo(addr, ""); {
		case errors.Is(err, unix.ENETUNREACH), errors.Is(err, unix.EHOSTUNREACH):
			why = fmt.Sprintf("there is no route to %s", addr)
		case neighbor && l.Ethernet && f.silent(ctx, l, []netip.Addr{addr}):
			why = fmt.Sprintf("%s doesn't answer on %s", addr, l.Name)
		}
		unreachable[addr] = why
		return why
	}
	for _, key := range slices.Sorted(maps.Keys(unproven)) {
		if addrs := unproven[key]; !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return ask(a) == "" }) {
			found.Add(key, core.ServesNobody, "its real servers can't be reached: "+unreachable[addrs[0]])
		}
	}
}
