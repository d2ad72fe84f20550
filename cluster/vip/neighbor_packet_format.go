package vip

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// The ARP operations of RFC 826.
const (
	arpRequest = 1
	arpReply   = 2
)

// arpHeader says that the addresses are those of Ethernet and IPv4, with their lengths.
var arpHeader = []byte{0, 1, 8, 0, 6, 4}

// arp builds an ARP packet without the Ethernet header.
func arp(op byte, mac [6]byte, ip netip.Addr, targetMAC [6]byte, target netip.Addr) []byte {
	return slices.Concat(arpHeader, []byte{0, op}, mac[:], ip.AsSlice(), targetMAC[:], target.AsSlice())
}

// claimARP returns the address and MAC of an ARP packet's sender. Both requests
// and replies claim the sender's address (RFC 5227 section 2.1.1).
func claimARP(b []byte) (c Announcement, ok bool) {
	if len(b) < 28 || !bytes.Equal(b[:6], arpHeader) {
		return c, false
	}
	c = Announcement{Addr: netip.AddrFrom4([4]byte(b[14:18])), MAC: [6]byte(b[8:14])}
	return c, !c.Addr.IsUnspecified()
}

// Neighbor discovery (RFC 4861 section 4).
const (
	protoICMPv6       = 58
	hopLimit          = 255 // proves that no router has forwarded the packet
	icmpSolicitation  = 135
	icmpAdvertisement = 136
	optTargetMAC      = 2
)

// The flags of a neighbor advertisement (RFC 4861 section 4.4).
const (
	naRouter   = 0x80
	naOverride = 0x20
)

var allNodes = netip.MustParseAddr("ff02::1")

// unsolicitedNA builds a neighbor advertisement to all nodes as a complete IPv6
// packet: hop limit 255, source and target are the address itself, the override
// flag is set, and the target link-layer address is included. It includes the
// IPv6 header and is not sent through an ICMPv6 socket, because the kernel
// would select another source address (the VIP is deprecated) and its output
// filter could drop the packet.
//
// router says whether this machine forwards packets on that interface. If an
// advertisement lacks the router flag, hosts that use this machine as a router
// remove it from their list.
func unsolicitedNA(mac [6]byte, addr netip.Addr, router bool) []byte {
	flags := byte(naOverride)
	if router {
		flags |= naRouter
	}
	ip := addr.As16()
	na := slices.Concat(
		[]byte{icmpAdvertisement, 0, 0, 0, flags, 0, 0, 0}, // type, code, checksum, flags
		ip[:],
		[]byte{optTargetMAC, 1}, mac[:], // option: target link-layer address, 8 bytes
	)
	return icmpv6(ip, allNodes.As16(), na)
}

// solicitation builds a neighbor solicitation for addr from an address of this
// machine, so that only this machine gets the answer. If from is zero, it is as in
// duplicate address detection (RFC 4862 section 5.4.2): from the unspecified address,
// hence without an option. The machine that has addr then answers to all nodes.
func solicitation(from netip.Addr, mac [6]byte, addr netip.Addr) []byte {
	ip := addr.As16()
	ns := append([]byte{icmpSolicitation, 0, 0, 0, 0, 0, 0, 0}, ip[:]...)
	if !from.IsValid() {
		return icmpv6([16]byte{}, solicitedNode(addr), ns)
	}
	return icmpv6(from.As16(), solicitedNode(addr), slices.Concat(ns, []byte{1, 1}, mac[:]))
}

// solicitedNode returns the multicast group ff02::1:ffXX:XXXX (RFC 4291 section
// 2.7.1) that the machine with addr has joined.
func solicitedNode(addr netip.Addr) [16]byte {
	group, ip := [16]byte{0xff, 0x02, 11: 1, 12: 0xff}, addr.As16()
	copy(group[13:], ip[13:])
	return group
}

// icmpv6 builds an IPv6 packet with a neighbor discovery message and sets its
// checksum.
func icmpv6(src, dst [16]byte, msg []byte) []byte {
	binary.BigEndian.PutUint16(msg[2:], packet.TransportChecksum(protoICMPv6, netip.AddrFrom16(src), netip.AddrFrom16(dst), msg))
	return slices.Concat([]byte{0x60, 0, 0, 0, 0, byte(len(msg)), protoICMPv6, hopLimit}, src[:], dst[:], msg)
}

// claimNA returns the address and MAC that a neighbor advertisement in an IPv6
// packet claims. from is the source MAC of the frame; it is used if the
// advertisement has no link-layer address.
func claimNA(b []byte, from [6]byte) (c Announcement, ok bool) {
	if len(b) < 64 || b[0]>>4 != 6 || b[6] != protoICMPv6 || b[7] != hopLimit || b[40] != icmpAdvertisement || b[41] != 0 {
		return c, false
	}
	c = Announcement{Addr: netip.AddrFrom16([16]byte(b[48:64])), MAC: from}
	for o := b[64:]; len(o) >= 8; o = o[8*int(o[1]):] {
		if o[1] == 0 || 8*int(o[1]) > len(o) {
			return c, false // RFC 4861 section 4.6
		}
		if o[0] == optTargetMAC && o[1] == 1 {
			c.MAC = [6]byte(o[2:8])
		}
	}
	return c, true
}
