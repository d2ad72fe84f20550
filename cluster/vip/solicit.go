package vip

import (
	"context"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// Solicit asks for the MAC address of the next hop to an address, again and again until ctx ends. The question repairs
// that machine's neighbor cache, and the answer repairs ours. The kernels themselves ask only once a second, and send
// nothing to each other meanwhile.
func Solicit(ctx context.Context, to netip.Addr, every time.Duration) error {
	hop, route, err := host.NextHop(to, nil)
	if !hop.IsValid() {
		return err
	}
	link, err := netlink.LinkByIndex(route.LinkIndex)
	if err != nil {
		return err
	}
	var out packetSender
	defer out.Close()
	for l := linkOf(link.Attrs()); l.Ethernet && route.Via == nil && processBudget.await(ctx, 1, repairLimit); {
		if err := out.query(l, hop.Unmap(), addrOf(route.Src)); err != nil || !worker.Sleep(ctx, every) {
			return err
		}
	}
	return nil
}
