package vip

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// Solicit asks for the MAC address of the next hop to an address, again and again until ctx ends. The question repairs
// that machine's neighbor cache, and the answer repairs ours. The kernels themselves ask only once a second, and send
// nothing to each other meanwhile.
func Solicit(ctx context.Context, to netip.Addr, every time.Duration) error {
	routes, err := netlink.RouteGet(to.AsSlice())
	if err != nil || len(routes) == 0 {
		return err
	}
	link, err := netlink.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return err
	}
	from, _ := netip.AddrFromSlice(routes[0].Src)
	gateway, _ := netip.AddrFromSlice(routes[0].Gw)
	var out packetSender
	defer out.Close()
	for l := linkOf(link.Attrs()); l.Ethernet && routes[0].Via == nil && processBudget.await(ctx, 1, repairLimit); {
		if err := out.query(l, cmp.Or(gateway, to).Unmap(), from.Unmap()); err != nil || !worker.Sleep(ctx, every) {
			return err
		}
	}
	return nil
}
