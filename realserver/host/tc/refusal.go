package tc

import (
	"encoding/binary"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// DropRefusals returns the egress filter that makes the clients of a service repeat their SYN instead of being refused.
func DropRefusals(link int, priority uint16, service netip.AddrPort) *netlink.U32 {
	keys := RefusalKeys(service)
	return &netlink.U32{
		FilterAttrs: EgressAt(link, priority, unix.ETH_P_ALL), // with the protocol IP, it would miss packets that have a VLAN tag
		Sel:         &netlink.TcU32Sel{Flags: netlink.TC_U32_TERMINAL, Nkeys: uint8(len(keys)), Keys: keys},
		Actions:     []netlink.Action{&netlink.GenericAction{ActionAttrs: netlink.ActionAttrs{Action: netlink.TC_ACT_SHOT}}},
	}
}

// RefusalKeys matches the reset with which a closed port answers a SYN: it has the flags RST and ACK, and the sequence
// number 0 (RFC 9293 section 3.10.7.1). Offsets are relative to the IP header, also in a VLAN.
func RefusalKeys(service netip.AddrPort) (keys []netlink.TcU32Key) {
	match := func(at int, mask, value uint32) {
		keys = append(keys, netlink.TcU32Key{Off: int32(at), Mask: mask, Val: value})
	}
	sourceAt, tcpAt := 12, 20
	if service.Addr().Is4() {
		match(0, 0xff000000, 0x45000000) // version 4, no options
		match(8, 0x00ff0000, unix.IPPROTO_TCP<<16)
	} else {
		sourceAt, tcpAt = 8, 40
		match(0, 0xf0000000, 0x60000000) // version 6
		match(4, 0x0000ff00, unix.IPPROTO_TCP<<8)
	}
	source := service.Addr().AsSlice()
	for i := 0; i < len(source); i += 4 {
		match(sourceAt+i, 0xffffffff, binary.BigEndian.Uint32(source[i:]))
	}
	match(tcpAt, 0xffff0000, uint32(service.Port())<<16)
	match(tcpAt+4, 0xffffffff, 0)           // sequence number
	match(tcpAt+12, 0x00170000, 0x00140000) // RST and ACK, without SYN and FIN
	return keys
}
