package vip

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// AcceptPackets makes the kernel accept the packets for these addresses, and for
// no others, while no interface has the address. Routers continue to send such
// packets for a moment after they were told to stop.
//
// It adds routes to the table that the kernel fills with the addresses of this
// machine. Routing daemons do not read this table.
func AcceptPackets(addrs []netip.Addr) error {
	const lo = 1 // the loopback interface has this index in every network namespace
	var errs []error
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		ours := netlink.Route{Table: unix.RT_TABLE_LOCAL, Protocol: host.RouteProtocol}
		have, err := dump(func() ([]netlink.Route, error) {
			return netlink.RouteListFiltered(family, &ours, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PROTOCOL)
		})
		if err != nil && !errors.Is(err, unix.EAFNOSUPPORT) && !errors.Is(err, unix.EOPNOTSUPP) { // unless the kernel lacks this family
			errs = append(errs, fmt.Errorf("read the local routes: %w", err))
			continue
		}
		kept := map[netip.Addr]bool{}
		for _, r := range have {
			a, _ := netip.AddrFromSlice(r.Dst.IP)
			if a = a.Unmap(); slices.Contains(addrs, a) {
				kept[a] = true
			} else if err := netlink.RouteDel(&r); err != nil && !errors.Is(err, unix.ESRCH) {
				errs = append(errs, fmt.Errorf("remove the local route for %s: %w", a, err))
			}
		}
		for _, a := range addrs {
			if a.Is4() != (family == netlink.FAMILY_V4) || kept[a] {
				continue
			}
			r := netlink.Route{
				Dst: netlink.NewIPNet(a.AsSlice()), LinkIndex: lo, Type: unix.RTN_LOCAL, Scope: netlink.SCOPE_HOST, Priority: Mark,
				Table: ours.Table, Protocol: ours.Protocol,
			}
			if err := netlink.RouteAdd(&r); err != nil {
				errs = append(errs, fmt.Errorf("add a local route for %s: %w", a, err))
			}
		}
	}
	return errors.Join(errs...)
}
