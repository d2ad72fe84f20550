package passive

import (
	"context"
	"maps"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// A switch with ARP inspection disables a port that sends more than 15 ARP packets in a second.
const (
	solicitAfter     = 60 * time.Millisecond   // without an answer to a probe
	solicitPause     = 200 * time.Millisecond  // between two requests to one next hop
	solicitWindow    = 1100 * time.Millisecond // a second, plus the time until the packet leaves
	solicitsInWindow = 4
)

// solicitNextHops sends an ARP or NDP request for each slow probe, in case the kernel's own request was lost.
func (w *Watcher) solicitNextHops(ctx context.Context, now time.Duration) {
	for _, s := range w.probing {
		to := s.target.to.Addr()
		mayFail := s.state.verified() && now-s.probeBegan >= solicitAfter
		if mayFail && w.solicitations.allow(w.traffic.nextHop(to), now) {
			w.running.Go(func() { w.traffic.solicit(ctx, to) })
		}
	}
}

// solicitations limit the rate of those requests.
type solicitations struct {
	sent history
	last map[netip.Addr]time.Duration // by next hop
}

// allow reports whether the next hop may get a request now, and counts the request.
func (s *solicitations) allow(hop netip.Addr, now time.Duration) bool {
	maps.DeleteFunc(s.last, func(_ netip.Addr, at time.Duration) bool { return now-at >= solicitPause })
	_, justAsked := s.last[hop]
	if justAsked || s.sent.count(now, solicitWindow) >= solicitsInWindow {
		return false
	}
	s.last[hop] = now
	s.sent.add(now)
	return true
}

func (*kernelTraffic) nextHop(to netip.Addr) netip.Addr {
	hop, _, _ := host.NextHop(to, nil) // without a route, solicit sends nothing
	return hop
}

// solicit asks once for the MAC address of the next hop to an address.
func (*kernelTraffic) solicit(ctx context.Context, to netip.Addr) {
	ctx, cancel := context.WithTimeout(ctx, solicitWindow-time.Second)
	defer cancel()
	_ = vip.Solicit(ctx, to, time.Hour) // only the answer to the SYN matters
}
