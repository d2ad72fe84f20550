package host

import "github.com/vishvananda/netlink"

// Neighbors returns the kernel's neighbor table, for IPv4 and IPv6 on all interfaces.
func Neighbors() ([]netlink.Neigh, error) { return NeighborsOn(0) }

// NeighborsOn returns the neighbors on the interface with this index, or on all for 0. It retries as [Dump] does.
func NeighborsOn(link int) ([]netlink.Neigh, error) {
	return Dump(func() ([]netlink.Neigh, error) { return netlink.NeighList(link, netlink.FAMILY_ALL) })
}
