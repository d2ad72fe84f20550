package handover

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/realserver/host"
	"github.com/ipvsd/ipvsd/realserver/host/tc"
)

// The priorities of our traffic control filters. No other program is expected
// to use them.
const (
	preference4 = 7760
	preference6 = 7761
)

// Addrs returns the addresses of this machine.
func (*Linux) Addrs() (map[netip.Addr]bool, error) { return host.Addresses() }

// BlockResets adds one egress filter per address (tc-u32(8) in clsact) on each
// interface through which clients may be reachable. It uses traffic control and
// not the firewall, because operators may flush the firewall's rules, and
// because kernels differ in their firewall support.
func (l *Linux) BlockResets(addrs []netip.Addr) error {
	links, linksErr := host.ReadLinks()
	kinds, qdiscsErr := tc.Kinds()
	own, ownErr := host.ReadAddrs()
	if err := errors.Join(linksErr, qdiscsErr, ownErr); err != nil {
		return fmt.Errorf("suppress TCP resets: list interfaces: %v", err)
	}
	addressed := map[int]bool{}
	for _, a := range own {
		addressed[a.LinkIndex] = true
	}
	var named []string
	if l.Interfaces != nil && len(addrs) > 0 {
		named = l.Interfaces()
	}
	var errs []error
	for _, link := range links {
		a, want := link.Attrs(), addrs
		_, inVRF := a.Slave.(*netlink.VrfSlave)
		isPort := a.MasterIndex != 0 && !inVRF // of a bridge or bond
		if a.Flags&net.FlagLoopback != 0 || isPort || !addressed[a.Index] && !slices.Contains(named, a.Name) {
			want = nil
		}
		if err := l.silence(a.Index, kinds[a.Index], resetFilters(a, want)); err != nil {
			errs = append(errs, fmt.Errorf("suppress TCP resets on %s: %w", a.Name, err))
		}
	}
	l.blocking = len(addrs) > 0
	return errors.Join(errs...)
}

// watchNetwork calls changed after each change of an interface, an address, a qdisc or a filter, until ctx ends.
func watchNetwork(ctx context.Context, changed func()) {
	watch := func(ctx context.Context) error {
		return host.WatchNetwork(ctx, changed, unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_TC)
	}
	worker.Retry(ctx, watch, func(error) { changed() })
}

// silence gives one interface these filters; qdisc is the kind that it has
// in the place of clsact. If there are none, it also deletes the qdisc clsact, if ipvsd
// created it, no other program uses it, and this director is known to serve no clients.
func (l *Linux) silence(link int, qdisc string, want []*netlink.U32) error {
	if _, err := tc.SetEgress(link, qdisc, want, preference4, preference6); err != nil {
		return err
	}
	mayRemove := qdisc == "clsact" && l.blocking && !l.keepQdiscs
	if len(want) == 0 && mayRemove {
		_, _ = tc.RemoveOwn(link) // a stop tries again, and reports the error
	}
	return nil
}

// resetFilters returns the filters of an interface for addrs. They match only the TTL with which this machine sends, so
// the resets of real servers pass if it is their router.
func resetFilters(link *netlink.LinkAttrs, addrs []netip.Addr) (list []*netlink.U32) {
	if len(addrs) == 0 {
		return nil
	}
	ttl4, ttl6 := readTTL("net/ipv4/ip_default_ttl"), readTTL(host.Sysctl("net/ipv6/conf/"+link.Name+"/hop_limit"))
	drop := []netlink.Action{&netlink.GenericAction{ActionAttrs: netlink.ActionAttrs{Action: netlink.TC_ACT_SHOT}}}
	for _, a := range addrs {
		at, ttl := tc.EgressAt(link.Index, preference4, unix.ETH_P_IP), ttl4
		if a.Is6() {
			at, ttl = tc.EgressAt(link.Index, preference6, unix.ETH_P_IPV6), ttl6
		}
		list = append(list, &netlink.U32{FilterAttrs: at, Sel: resets(a, ttl), Actions: drop})
	}
	return list
}

func readTTL(key host.Sysctl) uint32 {
	text, _ := key.Get(host.ProcSys) // an interface without IPv6 has none, and sends no such packets
	ttl, _ := strconv.ParseUint(text, 10, 8)
	return uint32(ttl)
}

// resets matches TCP segments with the RST bit (RFC 9293 section 3.1) from an
// address. The kernel's own resets have no IP options before the TCP header.
// Offsets are relative to the IP header; values are 32 bits in network order.
func resets(a netip.Addr, ttl uint32) *netlink.TcU32Sel {
	const reset = 0x00040000 // in the 32-bit word with data offset, flags and window
	sel := &netlink.TcU32Sel{Flags: netlink.TC_U32_TERMINAL}
	match := func(off int32, mask, val uint32) {
		sel.Keys = append(sel.Keys, netlink.TcU32Key{Mask: mask, Val: val, Off: off})
	}
	if a.Is4() {
		b := a.As4()
		match(0, 0x0f000000, 0x05000000) // header length
		match(8, 0xffff0000, ttl<<24|unix.IPPROTO_TCP<<16)
		match(12, 0xffffffff, binary.BigEndian.Uint32(b[:]))
		match(20+12, reset, reset)
	} else {
		b := a.As16()
		match(4, 0x0000ffff, unix.IPPROTO_TCP<<8|ttl) // next header, hop limit
		for i := 0; i < 16; i += 4 {
			match(int32(8+i), 0xffffffff, binary.BigEndian.Uint32(b[i:]))
		}
		match(40+12, reset, reset)
	}
	sel.Nkeys = uint8(len(sel.Keys))
	return sel
}
