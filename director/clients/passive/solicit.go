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
	solicitAfter     = 60 * time.Millisecond   // of silence
	solicitPause     = 200 * time.Millisecond  // for one next hop
	solicitWindow    = 1100 * time.Millisecond // a second, and the time until the packet leaves
	solicitsInWindow = 4
)

// solicitations keep one lost ARP packet from silencing all attempts at a server.
type solicitations struct {
	sent history
	last map[netip.Addr]time.Duration // by next hop
}

// allow reports whether the next hop may be asked now, and counts that.
func (s *solicitations) allow(hop netip.Addr, now time.Duration) bool {
	maps.DeleteFunc(s.last, func(_ netip.Addr, at time.Duration) bool { return now-at >= solicitPause })
	if _, asked := s.last[hop]; asked || s.sent.count(now, solicitWindow) >= solicitsInWindow {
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
	_ = vip.Solicit(ctx, to, time.Hour) // the SYNs decide
}
