package vip

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// linux implements system with the Linux kernel. It uses route netlink for
// addresses and interfaces, and packet sockets for announcements and probes. The
// netlink library's address functions support neither the metric nor a preferred
// lifetime of 0, so those messages are built here.
type linux struct {
	packetSender
	router
	route *nl.SocketHandle // for Do; nil: not open

	added    map[netip.Addr]bool // the IPv6 addresses that were not announced yet
	waited   time.Duration       // for their routes
	patience time.Duration       // replaces routeDelay in tests
}

// Close closes the sockets.
func (k *linux) Close() {
	k.packetSender.Close()
	if k.route != nil {
		k.route.Close()
		k.route = nil
	}
}

// Read returns the kernel's state, including the default routes.
func Read() (KernelState, error) {
	var k linux
	kernel, err := k.Read()
	if err == nil {
		kernel.Defaults, err = k.Defaults(kernel.Links)
	}
	return kernel, err
}

// ReadWithoutDefaults is for frequent calls. To find the default routes, the kernel has to list all routes, and a
// blocklist or a routing daemon may have added a million.
func ReadWithoutDefaults() (KernelState, error) { return new(linux).Read() }

// Do carries out one step.
func (k *linux) Do(s Step) error {
	if s.Op == Promote {
		return promoteSecondaries(s)
	}
	if k.route == nil {
		socket, err := nl.Subscribe(unix.NETLINK_ROUTE) // to no group
		if err != nil {
			return fmt.Errorf("open a netlink socket: %w", err)
		}
		k.route = &nl.SocketHandle{Socket: socket}
	}
	index, err := k.indexOf(s.Interface)
	switch {
	case err != nil && s.Op == Delete:
		return errNotFound // removed with its interface
	case err != nil:
		return fmt.Errorf("there is no interface %s", s.Interface)
	}
	req := request(s, index)
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_ROUTE: k.route}
	if _, err = req.Execute(unix.NETLINK_ROUTE, 0); err == nil {
		k.noteStep(s)
	}
	return explain(s, err)
}

// promoteSecondaries carries out a step Promote. If the sysctls are read-only, the host must have set the value.
func promoteSecondaries(s Step) error {
	key := func(link string) host.Sysctl { return host.Sysctl("net/ipv4/conf/" + link + "/promote_secondaries") }
	err := key(s.Interface).Set(host.ProcSys, "1")
	if !errors.Is(err, unix.EROFS) {
		return err
	}
	for _, link := range []string{s.Interface, "all"} {
		if value, _ := key(link).Get(host.ProcSys); value == "1" {
			return nil
		}
	}
	return fmt.Errorf("%s is read-only; run on the host: %s", host.ProcSys, s)
}

// indexOf returns the index of an interface. net.InterfaceByName would read all
// interfaces, for each address of a failover.
func (k *linux) indexOf(name string) (int, error) {
	ifr, err := unix.NewIfreq(name)
	if err != nil {
		return 0, err // the name is too long
	}
	err = unix.IoctlIfreq(k.route.Socket.GetFd(), unix.SIOCGIFINDEX, ifr)
	return int(ifr.Uint32()), err
}

// request returns the netlink message for a step other than Promote.
func request(s Step, index int) *nl.NetlinkRequest {
	family, ip := unix.AF_INET, s.Addr.Addr().AsSlice()
	if s.Addr.Addr().Is6() {
		family = unix.AF_INET6
	}
	kind, flags := unix.RTM_NEWADDR, unix.NLM_F_ACK
	switch s.Op {
	case Add:
		flags |= unix.NLM_F_CREATE | unix.NLM_F_EXCL
	case Change:
		flags |= unix.NLM_F_REPLACE
	case Delete:
		kind = unix.RTM_DELADDR
	}
	msg := nl.NewIfAddrmsg(family)
	msg.Prefixlen, msg.Index = uint8(s.Addr.Bits()), uint32(index)
	req := nl.NewNetlinkRequest(kind, flags)
	req.AddData(msg)
	req.AddData(nl.NewRtAttr(unix.IFA_LOCAL, ip))
	req.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, ip))
	if s.Op == Delete {
		return req
	}
	ifaFlags := uint32(0)
	if s.noPrefixRoute() {
		ifaFlags |= unix.IFA_F_NOPREFIXROUTE
	}
	if s.Addr.Addr().Is6() {
		ifaFlags |= unix.IFA_F_NODAD
	}
	req.AddData(nl.NewRtAttr(unix.IFA_FLAGS, nl.Uint32Attr(ifaFlags)))
	req.AddData(nl.NewRtAttr(unix.IFA_RT_PRIORITY, nl.Uint32Attr(Mark)))
	if l := s.Label(); l != "" {
		req.AddData(nl.NewRtAttr(unix.IFA_LABEL, nl.ZeroTerminated(l)))
	}
	life := nl.IfaCacheInfo{IfaCacheinfo: unix.IfaCacheinfo{Valid: s.Seconds, Prefered: s.preferred()}}
	req.AddData(nl.NewRtAttr(unix.IFA_CACHEINFO, life.Serialize()))
	return req
}

// explain adds a hint to the kernel's error.
func explain(s Step, err error) error {
	switch {
	case errors.Is(err, unix.EEXIST):
		return errExist
	case errors.Is(err, unix.EADDRNOTAVAIL):
		return errNotFound
	case errors.Is(err, unix.EPERM):
		return fmt.Errorf("%w: needs root or CAP_NET_ADMIN", err)
	case errors.Is(err, unix.EACCES) && s.Addr.Addr().Is6():
		return fmt.Errorf("%w: IPv6 is off on %s (net.ipv6.conf.%s.disable_ipv6)", err, s.Interface, s.Interface)
	}
	return err
}

func (k *linux) Probe(ctx context.Context, l Link, addrs []netip.Addr, again bool) (claims []Announcement, err error) {
	if again {
		claims = stillClaimed(ctx, l, addrs)
	}
	if claims == nil {
		claims, err = queryNeighbors(ctx, l, addrs, nil, len(probeTimes), nil)
	}
	return withoutSwitches(ctx, l, claims), err
}

// Watch subscribes to changes of addresses, interfaces, rules and some routes.
func (k *linux) Watch(ctx context.Context, wake func()) error {
	return host.WatchNetwork(ctx, wake, unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR,
		unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE)
}

// Watch calls wake once it is subscribed to events, and then whenever the result of Read
// may have changed, except for lifetimes. It returns nil when ctx ends.
func Watch(ctx context.Context, wake func()) error {
	return host.WatchNetwork(ctx, wake, unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR,
		unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE)
}

// dump is like [host.Dump], but accepts routes that are still inconsistent: a routing daemon may change them all the time.
func dump[T any](read func() (T, error)) (T, error) {
	v, err := host.Dump(read)
	if errors.Is(err, netlink.ErrDumpInterrupted) {
		err = nil
	}
	return v, err
}

// Read reads the interfaces and then the addresses. Addresses of an
// interface that was removed in between are missing too. A new interface causes
// an event, which leads to another read.
func (k *linux) Read() (KernelState, error) {
	list, err := host.ReadLinks()
	if err != nil {
		return KernelState{}, fmt.Errorf("read interfaces: %w", err)
	}
	var f KernelState
	byIndex := make(map[int]Link, len(list))
	vrfs := host.VRFsOf(list)
	albPorts := albPortsOf(list)
	for _, l := range list {
		link := linkOf(l.Attrs())
		link.VRF = vrfs[link.Index]
		link.albPorts = albPorts[link.Index]
		f.Links = append(f.Links, link)
		byIndex[link.Index] = link
	}
	held, err := host.Merged(func() ([]Held, error) { return dumpHeld(byIndex) }, placeOf)
	if err != nil {
		return KernelState{}, fmt.Errorf("read addresses: %w", err)
	}
	f.Held = held
	f.Paths = f.readPaths(byIndex)
	return f, nil
}

// placeOf returns what identifies an address.
func placeOf(h Held) Held { return Held{Addr: h.Addr, Interface: h.Interface} }

// dumpHeld asks the kernel itself, because [host.ReadAddrs] lacks the metric that marks our addresses.
func dumpHeld(links map[int]Link) (held []Held, err error) {
	req := nl.NewNetlinkRequest(unix.RTM_GETADDR, unix.NLM_F_DUMP)
	req.AddData(nl.NewIfAddrmsg(unix.AF_UNSPEC))
	messages, err := req.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWADDR)
	for _, m := range messages {
		h, index, ok := parseAddr(m)
		if l, known := links[index]; ok && known {
			h.Interface, h.Loopback, h.CustomLabel = l.Name, l.Loopback, customLabel(l.Name, h.CustomLabel)
			held = append(held, h)
		}
	}
	return held, err
}

func linkOf(a *netlink.LinkAttrs) Link {
	l := Link{
		Name:     a.Name,
		AltName:  strings.Join(a.AltNames, " "),
		Index:    a.Index,
		Loopback: a.RawFlags&unix.IFF_LOOPBACK != 0,
		Up:       a.RawFlags&unix.IFF_UP != 0,
		Carrier:  a.RawFlags&unix.IFF_RUNNING != 0,
		Ethernet: len(a.HardwareAddr) == 6 && a.RawFlags&(unix.IFF_LOOPBACK|unix.IFF_NOARP) == 0,
	}
	copy(l.MAC[:], a.HardwareAddr)
	return l
}

// parseAddr parses an RTM_NEWADDR message without its netlink header.
func parseAddr(m []byte) (h Held, index int, ok bool) {
	msg := nl.DeserializeIfAddrmsg(m)
	attrs, err := nl.ParseRouteAttr(m[unix.SizeofIfAddrmsg:])
	if err != nil {
		return Held{}, 0, false
	}
	h.Seconds = NoExpiry
	flags := uint32(msg.Flags)
	var local, address, label []byte
	for _, a := range attrs {
		switch {
		case a.Attr.Type == unix.IFA_LOCAL:
			local = a.Value
		case a.Attr.Type == unix.IFA_ADDRESS:
			address = a.Value
		case a.Attr.Type == unix.IFA_LABEL:
			label = a.Value
		case a.Attr.Type == unix.IFA_FLAGS && len(a.Value) >= 4:
			flags = binary.NativeEndian.Uint32(a.Value)
		case a.Attr.Type == unix.IFA_RT_PRIORITY && len(a.Value) >= 4:
			h.Managed = binary.NativeEndian.Uint32(a.Value) == Mark
		case a.Attr.Type == unix.IFA_CACHEINFO && len(a.Value) >= 8:
			h.Seconds = binary.NativeEndian.Uint32(a.Value[4:]) // after the preferred lifetime
		}
	}
	bits := int(msg.Prefixlen)
	switch {
	case local == nil:
		local = address
	case address != nil && !bytes.Equal(local, address):
		bits = len(local) * 8 // point-to-point: the prefix is that of the peer
		h.HasPeer = true
	}
	ip, ok := netip.AddrFromSlice(local)
	if !ok {
		return Held{}, 0, false
	}
	h.Addr = netip.PrefixFrom(ip, bits)
	h.Secondary = flags&unix.IFA_F_SECONDARY != 0 && ip.Is4()
	if h.Managed && ip.Is4() {
		h.CustomLabel, h.PrefixRoute = unix.ByteSliceToString(label), flags&unix.IFA_F_NOPREFIXROUTE == 0 && !h.Addr.IsSingleIP()
	}
	return h, int(msg.Index), h.Addr.IsValid()
}

// Defaults reads the default routes of the main table and of the VRFs.
func (k *linux) Defaults(links []Link) ([]Default, error) {
	byIndex := make(map[int]Link)
	for _, l := range links {
		byIndex[l.Index] = l
	}
	routes, err := bothFamilies(func(family int) (defaults []netlink.Route, err error) {
		allTables := &netlink.Route{Table: unix.RT_TABLE_UNSPEC}
		err = netlink.RouteListFilteredIter(family, allTables, netlink.RT_FILTER_TABLE, func(r netlink.Route) bool {
			if prefixOf(r.Dst).Bits() <= 0 {
				defaults = append(defaults, r)
			}
			return true
		})
		return defaults, err
	})
	if err != nil {
		return nil, fmt.Errorf("read routes: %w", err)
	}
	var out []Default
	for _, r := range routes {
		index, gw := r.LinkIndex, r.Gw
		if index == 0 && len(r.MultiPath) > 0 {
			index, gw = r.MultiPath[0].LinkIndex, r.MultiPath[0].Gw
		}
		// A route that moves with a VIP would give the directors different witnesses.
		if l := byIndex[index]; l.Name != "" && r.Table == int(l.table()) && r.Protocol != host.RouteProtocol {
			out = append(out, Default{IPv6: r.Family == unix.AF_INET6, Interface: l.Name, Metric: r.Priority, Gateway: addrOf(gw)})
		}
	}
	return out, nil
}
