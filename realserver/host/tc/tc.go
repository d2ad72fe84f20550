// Package tc has what the users of traffic control filters share. Their filters are in the qdisc clsact.
package tc

import (
	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// Clsact returns the qdisc of an interface.
func Clsact(link int) netlink.Qdisc {
	return &netlink.GenericQdisc{
		QdiscAttrs: netlink.QdiscAttrs{LinkIndex: link, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT},
		QdiscType:  "clsact",
	}
}

// Kinds returns the type of the qdisc in the place of clsact, by interface index. The qdisc ingress takes the same place.
func Kinds() (map[int]string, error) {
	qdiscs, err := host.Dump(func() ([]netlink.Qdisc, error) { return netlink.QdiscList(nil) })
	kinds := map[int]string{}
	for _, q := range qdiscs {
		if q.Attrs().Parent == netlink.HANDLE_CLSACT {
			kinds[q.Attrs().LinkIndex] = q.Type()
		}
	}
	return kinds, err
}

func linkAt(index int) netlink.Link {
	return &netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: index}}
}

// Filters returns the filters of one direction, HANDLE_MIN_INGRESS or HANDLE_MIN_EGRESS.
func Filters(link int, parent uint32) ([]netlink.Filter, error) {
	return host.Dump(func() ([]netlink.Filter, error) {
		return netlink.FilterList(linkAt(link), parent)
	})
}

// Unused reports whether an interface is known to have no filter in either direction.
func Unused(link int) bool {
	for _, parent := range []uint32{netlink.HANDLE_MIN_INGRESS, netlink.HANDLE_MIN_EGRESS} {
		if list, err := Filters(link, parent); err != nil || len(list) > 0 {
			return false
		}
	}
	return true
}
