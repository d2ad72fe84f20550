package host

import (
	"errors"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Merged reads a list that may never stand still: an active director renews its addresses all the time.
// It returns the first dump that is not interrupted. If all are, it returns each entry that any of them had,
// in its latest form, because an entry that is missing in one dump is in another.
func Merged[T any, K comparable](read func() ([]T, error), key func(T) K) ([]T, error) {
	var all []T
	at := map[K]int{}
	list, err := Dump(func() ([]T, error) {
		list, err := read()
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			return list, err
		}
		for _, v := range list {
			if i, again := at[key(v)]; again {
				all[i] = v
				continue
			}
			at[key(v)] = len(all)
			all = append(all, v)
		}
		return all, err
	})
	if errors.Is(err, netlink.ErrDumpInterrupted) {
		return list, nil
	}
	return list, err
}

// ReadLinks returns the interfaces of this machine.
func ReadLinks() ([]netlink.Link, error) {
	return Merged(dumpLinks, func(l netlink.Link) int { return l.Attrs().Index })
}

// linksRequest differs from that of netlink.LinkList: it omits the SR-IOV functions, for each of which a driver may ask its card.
func linksRequest() *nl.NetlinkRequest {
	const skipStats = 1 << 3 // RTEXT_FILTER_SKIP_STATS; without any filter, the kernel reserves no room for large messages
	req := nl.NewNetlinkRequest(unix.RTM_GETLINK, unix.NLM_F_DUMP)
	req.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	req.AddData(nl.NewRtAttr(unix.IFLA_EXT_MASK, nl.Uint32Attr(skipStats)))
	return req
}

func dumpLinks() (links []netlink.Link, _ error) {
	messages, dumpErr := linksRequest().Execute(unix.NETLINK_ROUTE, unix.RTM_NEWLINK)
	for _, m := range messages {
		link, err := netlink.LinkDeserialize(nil, m)
		if err != nil {
			return nil, err
		}
		links = append(links, link)
	}
	return links, dumpErr
}

// Addr is an address on an interface.
type Addr struct {
	netip.Prefix
	LinkIndex, Flags, Scope int
	Label                   string
}

// ReadAddrs returns the addresses on all interfaces of this machine.
func ReadAddrs() ([]Addr, error) {
	return Merged(dumpAddrs, func(a Addr) Addr { return Addr{Prefix: a.Prefix, LinkIndex: a.LinkIndex} })
}

func dumpAddrs() (out []Addr, err error) {
	list, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	for _, a := range list {
		ip, _ := netip.AddrFromSlice(a.IP)
		bits, _ := a.Mask.Size()
		out = append(out, Addr{netip.PrefixFrom(ip.Unmap(), bits), a.LinkIndex, a.Flags, a.Scope, a.Label})
	}
	return out, err
}

// Addresses returns the addresses of this machine.
func Addresses() (map[netip.Addr]bool, error) {
	list, err := ReadAddrs()
	out := make(map[netip.Addr]bool, len(list))
	for _, a := range list {
		out[a.Addr()] = true
	}
	return out, err
}
