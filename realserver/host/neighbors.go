package host

import "github.com/vishvananda/netlink"

// Neighbors returns the kernel's neighbor table, for IPv4 and IPv6 on all interfaces.
func Neighbors() ([]netlink.Neigh, error) {
	return Dump(func() ([]netlink.Neigh, error) { return netlink.NeighList(0, netlink.FAMILY_ALL) })
}
