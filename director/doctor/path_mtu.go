package doctor

import (
	"context"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/cluster/icmp"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	maxTunnels   = 256
	pathMTUWait  = 300 * time.Millisecond
	pathMTUTries = 3 // each finds the next narrower link
)

// learnPathMTUs pings the real servers with tun behind routers, with packets of the full size. A router with a smaller MTU
// answers "packet too big", and the kernel puts that MTU into the route. It ignores that answer to a tunnel packet of IPv6.
func (f *Facts) learnPathMTUs(ctx context.Context) {
	servers := f.routedTunnels()
	for try := 0; try < pathMTUTries && len(servers) > 0; try++ {
		if err := f.pingFullSize(ctx, servers); err != nil {
			f.unknown("the MTU of the tunnels' paths", withPermissionHint(err))
			return
		}
		before := f.Routes
		f.routes()
		for addr := range servers {
			if f.Routes[addr] == before[addr] {
				delete(servers, addr)
			}
		}
	}
}

func (f *Facts) routedTunnels() map[netip.Addr]bool {
	servers := map[netip.Addr]bool{}
	for _, v := range f.config().Virtuals {
		for _, r := range v.Reals {
			addr := r.Addr.Addr()
			if r.Forward == table.Tun && addr.Is6() && f.behindRouter[addr] && len(servers) < maxTunnels {
				servers[addr] = true
			}
		}
	}
	return servers
}

// pingFullSize returns when the routers have had time to answer.
func (f *Facts) pingFullSize(ctx context.Context, servers map[netip.Addr]bool) error {
	conn, err := icmp.Open(true)
	if err != nil {
		return err
	}
	defer conn.Close()
	const headers = 40 + 8 // of IPv6 and ICMPv6
	for addr := range servers {
		data := make([]byte, max(f.Routes[addr].MTU-headers, 0))
		_ = conn.Send(netip.Addr{}, addr, icmp.Request(icmp.TypesOf(true).EchoRequest, 0, 0, data)) // then the route stays as it is
	}
	worker.Sleep(ctx, pathMTUWait)
	return nil
}
