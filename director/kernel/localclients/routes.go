package localclients

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// setRoutes changes our routes of one family to want. A rule without its route does nothing.
func setRoutes(family table.Family, want []netlink.Route) error {
	have, err := readRoutes(family)
	if err != nil {
		return fmt.Errorf("read the routing table %d: %w", ownTable, err)
	}
	var errs []error
	for _, w := range want {
		if slices.ContainsFunc(have, func(r netlink.Route) bool { return sameRoute(r, w) }) {
			continue
		}
		if err := netlink.RouteReplace(&w); err != nil {
			errs = append(errs, fmt.Errorf("add the route to %s: %w", w.Dst, err))
		}
	}
	for _, r := range have {
		if slices.ContainsFunc(want, func(w netlink.Route) bool { return w.Dst.String() == r.Dst.String() }) {
			continue
		}
		r.Flags = 0 // the kernel refuses its own flag for a link without carrier
		if err := netlink.RouteDel(&r); err != nil {
			errs = append(errs, fmt.Errorf("remove the route to %s: %w", r.Dst, err))
		}
	}
	return errors.Join(errs...)
}

func sameRoute(a, b netlink.Route) bool {
	sameEnds := a.Dst.String() == b.Dst.String() && a.Src.Equal(b.Src)
	return sameEnds && a.LinkIndex == b.LinkIndex && a.Type == b.Type && a.MTU == b.MTU
}

// readRoutes lets the kernel select our routes, because a router has many others.
func readRoutes(family table.Family) ([]netlink.Route, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	_ = h.SetStrictCheck(true) // a kernel before 4.20 sends all routes
	ours := &netlink.Route{Table: ownTable, Protocol: unix.RTPROT_KERNEL}
	routes, err := host.Dump(func() ([]netlink.Route, error) {
		return h.RouteListFiltered(netlinkFamily(family), ours, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PROTOCOL)
	})
	if errors.Is(err, unix.ENOENT) { // the table has never had a route
		return nil, nil
	}
	return routes, err
}
