package vip

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// routeDelay is for how long the announcements of new IPv6 addresses wait for their routes, all together.
const routeDelay = 100 * time.Millisecond

// noteStep remembers a new IPv6 address. Even with nodad, a work queue of the kernel adds its local route
// (addrconf_dad_work), and until then its packets are lost.
func (k *linux) noteStep(s Step) {
	switch addr := s.Addr.Addr(); {
	case s.Op == Delete:
		delete(k.added, addr)
	case s.Op == Add && addr.Is6() && k.added == nil:
		k.added = map[netip.Addr]bool{addr: true}
	case s.Op == Add && addr.Is6():
		k.added[addr] = true
		k.waited = 0
	}
}

// Announce announces an address. For a new IPv6 address, it first waits for the local route.
func (k *linux) Announce(l Link, addr netip.Addr) error {
	k.awaitRoute(addr, func() bool { return accepts(l, addr) })
	return k.packetSender.Announce(l, addr)
}

// awaitRoute counts only the time in which it sleeps: while this process adds and announces, the kernel's queue may not run.
func (k *linux) awaitRoute(addr netip.Addr, exists func() bool) {
	for k.added[addr] && k.waited < cmp.Or(k.patience, routeDelay) && !exists() {
		began := time.Now()
		time.Sleep(50 * time.Microsecond)
		k.waited += time.Since(began)
	}
	delete(k.added, addr)
}

func accepts(l Link, addr netip.Addr) bool {
	routes, err := netlink.RouteGetWithOptions(addr.AsSlice(), &netlink.RouteGetOptions{IifIndex: l.Index})
	return err == nil && len(routes) > 0 && routes[0].Type == unix.RTN_LOCAL
}
