package host

import "github.com/vishvananda/netlink"

// EachRoute calls f for the routes of all tables, without keeping them in memory.
func EachRoute(f func(netlink.Route)) error {
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		err := netlink.RouteListFilteredIter(family, &netlink.Route{}, netlink.RT_FILTER_TABLE, func(r netlink.Route) bool {
			if r.Family == family { // a kernel without IPv6 answers with all families
				f(r)
			}
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// ReadRules returns the routing rules of all families.
func ReadRules() ([]netlink.Rule, error) {
	return Dump(func() ([]netlink.Rule, error) { return netlink.RuleList(netlink.FAMILY_ALL) })
}
