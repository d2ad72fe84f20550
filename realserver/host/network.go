package host

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Dump repeats a netlink read up to 4 times while the kernel reports that the
// data changed during it. If it still does, Dump returns the last result and
// [netlink.ErrDumpInterrupted].
func Dump[T any](read func() (T, error)) (v T, err error) {
	for range 5 {
		if v, err = read(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return v, err
}

// NextHop returns the router to an address, or else the address itself, and the route. options may be nil.
func NextHop(to netip.Addr, options *netlink.RouteGetOptions) (netip.Addr, netlink.Route, error) {
	routes, err := netlink.RouteGetWithOptions(to.AsSlice(), options)
	if err != nil || len(routes) == 0 {
		return netip.Addr{}, netlink.Route{}, err
	}
	router, _ := netip.AddrFromSlice(routes[0].Gw)
	if via, ok := routes[0].Via.(*netlink.Via); ok { // a router of the other IP version
		router, _ = netip.AddrFromSlice(via.Addr)
	}
	return cmp.Or(router.Unmap(), to), routes[0], nil
}

// WatchNetwork calls wake once it is subscribed to these groups of route netlink
// (RTNLGRP_…), and then whenever something in them may have changed, except for the
// lifetimes of addresses and for most routes: it reports default routes, and the removal of
// routes that the kernel or ipvsd added. It returns nil when ctx ends.
func WatchNetwork(ctx context.Context, wake func(), groups ...uint) error {
	s, err := nl.Subscribe(unix.NETLINK_ROUTE, groups...)
	if err != nil {
		return fmt.Errorf("subscribe to network changes: %w", err)
	}
	defer context.AfterFunc(ctx, s.Close)() // a closed socket ends Receive
	defer s.Close()
	if err := dropFrequentEvents(s.GetFd()); err != nil {
		return fmt.Errorf("filter network changes: %w", err)
	}
	wake()
	for {
		_, _, err := s.Receive()
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil, errors.Is(err, unix.ENOBUFS): // events were lost, but wake causes a full read anyway
			wake()
		case errors.Is(err, unix.EINTR):
		default:
			return fmt.Errorf("receive network changes: %w", err)
		}
	}
}

// dropFrequentEvents makes the kernel drop the events about renewed lifetimes of addresses, and
// most about routes with a prefix. An active director renews the lifetime of each of its
// addresses twice a second, and a routing daemon may change routes all the time.
func dropFrequentEvents(socket int) error {
	const (
		load, equal, ret = unix.BPF_LD | unix.BPF_W, unix.BPF_JMP | unix.BPF_JEQ, unix.BPF_RET | unix.BPF_K
		findAttribute    = 0xfffff000 + 12 // SKF_AD_NLATTR: the offset of the attribute X after the offset A, or 0
	)
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: 4}, // the type of the message
		{Code: equal | unix.BPF_K, K: uint32(NetworkOrder(unix.RTM_NEWROUTE)), Jt: 7},
		{Code: equal | unix.BPF_K, K: uint32(NetworkOrder(unix.RTM_DELROUTE)), Jf: 8},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: unix.NLMSG_HDRLEN + 4}, // the table
		{Code: equal | unix.BPF_K, K: unix.RT_TABLE_LOCAL, Jt: 20},                // it only repeats the addresses
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: unix.NLMSG_HDRLEN + 5}, // who added the route
		{Code: equal | unix.BPF_K, K: unix.RTPROT_KERNEL, Jt: 17},
		{Code: equal | unix.BPF_K, K: unix.RTPROT_RA, Jt: 16},
		{Code: equal | unix.BPF_K, K: RouteProtocol, Jt: 15},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: unix.NLMSG_HDRLEN + 1}, // the length of the prefix
		{Code: equal | unix.BPF_K, K: 0, Jt: 13, Jf: 14},
		{Code: equal | unix.BPF_K, K: uint32(NetworkOrder(unix.RTM_NEWADDR)), Jf: 12},
		{Code: load | unix.BPF_IMM, K: unix.NLMSG_HDRLEN + unix.SizeofIfAddrmsg},
		{Code: unix.BPF_LDX | unix.BPF_IMM, K: unix.IFA_CACHEINFO},
		{Code: load | unix.BPF_ABS, K: findAttribute},
		{Code: equal | unix.BPF_K, K: 0, Jt: 8},
		{Code: unix.BPF_MISC | unix.BPF_TAX},
		{Code: load | unix.BPF_IND, K: unix.SizeofNlAttr + 4}, // the valid lifetime
		{Code: equal | unix.BPF_K, K: math.MaxUint32, Jt: 5},  // forever: it is no renewal, and may have a new metric
		{Code: load | unix.BPF_IND, K: unix.SizeofNlAttr + 8}, // when the address was created
		{Code: unix.BPF_ST},
		{Code: load | unix.BPF_IND, K: unix.SizeofNlAttr + 12}, // when it was last changed
		{Code: unix.BPF_LDX | unix.BPF_MEM},
		{Code: equal | unix.BPF_X, Jf: 1},
		{Code: ret, K: math.MaxUint32}, // accept
		{Code: ret, K: 0},              // drop
	}
	return unix.SetsockoptSockFprog(socket, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
}

// Attributes iterates over the netlink attributes in b. It stops at malformed
// data; the callers detect missing attributes. The parser of package nl panics if
// the last attribute has no padding.
func Attributes(b []byte) iter.Seq2[uint16, []byte] {
	return func(yield func(uint16, []byte) bool) {
		for len(b) >= unix.SizeofNlAttr {
			n := int(binary.NativeEndian.Uint16(b))
			if n < unix.SizeofNlAttr || n > len(b) {
				return
			}
			kind := binary.NativeEndian.Uint16(b[2:]) &^ (unix.NLA_F_NESTED | unix.NLA_F_NET_BYTEORDER)
			if !yield(kind, b[unix.SizeofNlAttr:n]) {
				return
			}
			b = b[min((n+3)&^3, len(b)):]
		}
	}
}
