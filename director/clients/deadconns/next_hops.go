package deadconns

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const (
	kernelRequests = 3           // the ARP requests that the kernel sends for a neighbor that is gone
	betweenHops    = time.Second // leaves a part of the ARP budget to the other senders
	maxHops        = 900         // they take as long as the default of tcp_timeout
)

// askByNextHop asks the clients of one next hop after the other, because the first packet for each can make the kernel
// send ARP requests. That may take minutes, so wanted returns the connections that may still be asked, or nil.
// Without wanted, all are asked.
func askByNextHop(ctx context.Context, list []records.Conn, betweenRounds time.Duration, wanted func() *records.Filter) error {
	hops := groupByNextHop(list)
	errs := make([]error, len(hops))
	var asking sync.WaitGroup
	for i, hop := range hops {
		if i == maxHops {
			errs[i] = fmt.Errorf("only the clients behind the first %d next hops are probed", maxHops)
			break
		}
		for range kernelRequests {
			vip.AwaitTurn(ctx)
		}
		if ctx.Err() != nil {
			break
		}
		if wanted != nil {
			pick := wanted()
			if pick == nil {
				break
			}
			hop = slices.DeleteFunc(hop, func(c records.Conn) bool { return !pick.Selects(c) })
		}
		asking.Go(func() { errs[i] = ask(ctx, hop, betweenRounds) })
		worker.Sleep(ctx, betweenHops)
	}
	asking.Wait()
	return cmp.Or(errs...)
}

// groupByNextHop returns the connections of each next hop, the largest group first.
func groupByNextHop(list []records.Conn) [][]records.Conn {
	groups := map[netip.Addr][]records.Conn{}
	type path struct{ from, to netip.Addr }
	known := map[path]netip.Addr{} // a proxy has thousands of connections
	for _, c := range list {
		p := path{c.Virtual.Addr(), c.Client.Addr()}
		hop, ok := known[p]
		if !ok {
			hop, _, _ = host.NextHop(p.to, &netlink.RouteGetOptions{SrcAddr: p.from.AsSlice()})
			if !hop.IsValid() { // the VIP may have left this machine
				hop, _, _ = host.NextHop(p.to, nil) // sending reports an error
			}
			known[p] = hop
		}
		groups[hop] = append(groups[hop], c)
	}
	return slices.SortedFunc(maps.Values(groups), func(a, b []records.Conn) int { return cmp.Compare(len(b), len(a)) })
}
