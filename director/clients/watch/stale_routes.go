package watch

import (
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// renewInterval leaves the time to see that clients are served again.
const renewInterval = 5 * time.Second

// withStaleRoutes returns those failures that a route of another forwarding method causes.
//
// The kernel keeps one route for each real server: that of the first packet after an edit. After a change to dr, this may be
// a packet of an older connection with nat or tun. With its route, dr asks by ARP for the VIP instead of the real server,
// and all packets are lost (__ip_vs_get_out_rt in ip_vs_xmit.c). Nothing else makes a director ask for its own address.
func withStaleRoutes(failures map[table.ServiceKey]served.Failure) map[table.ServiceKey]served.Failure {
	const inUse = netlink.NUD_INCOMPLETE | netlink.NUD_REACHABLE | netlink.NUD_DELAY | netlink.NUD_PROBE
	neighbors, _ := host.Neighbors() // the next round tries again
	stale := map[table.ServiceKey]served.Failure{}
	for key, f := range failures {
		isVIP := func(n netlink.Neigh) bool { return n.State&inUse != 0 && n.IP.Equal(f.To.Addr().AsSlice()) }
		if slices.ContainsFunc(neighbors, isVIP) {
			stale[key] = f
		}
	}
	return stale
}
