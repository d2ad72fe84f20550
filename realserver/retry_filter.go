package realserver

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host/tc"
)

// retryPreference is the priority of the filters (tc-u32(8)) of --retry. A director uses the four before it.
// They are not firewall rules, because reloading a firewall removes those.
const retryPreference = 7764

// refusalKeys matches the reset with which a closed port answers a SYN: it has the flags RST and ACK, and the sequence
// number 0 (RFC 9293 section 3.10.7.1). Offsets are relative to the IP header, also in a VLAN.
func refusalKeys(service netip.AddrPort) (keys []netlink.TcU32Key) {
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

// formatKeys returns the keys as arguments of tc(8).
func formatKeys(keys []netlink.TcU32Key) string {
	var words []string
	for _, k := range keys {
		if k.Mask != 0 { // package netlink pads the list
			words = append(words, fmt.Sprintf("match u32 %#x %#x at %d", k.Val, k.Mask, k.Off))
		}
	}
	return strings.Join(words, " ")
}

// egress is the state of an interface's outgoing filters.
type egress struct {
	qdisc      string   // "clsact", "ingress", which takes the same place, or ""
	filters    []string // the keys of each filter of --retry
	isOnlyOurs bool     // ipvsd added the qdisc, and it has no other filter
}

// egress treats what it can't read as missing. A kernel may lack traffic control.
func (Linux) egress(name string) (e egress) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return e
	}
	index := link.Attrs().Index
	kinds, _ := tc.Kinds()
	if e.qdisc = kinds[index]; e.qdisc != "clsact" {
		return e
	}
	outgoing, _ := tc.Filters(index, netlink.HANDLE_MIN_EGRESS)
	incoming, _ := tc.Filters(index, netlink.HANDLE_MIN_INGRESS)
	for _, f := range outgoing {
		if u, ok := f.(*netlink.U32); ok && u.Priority == retryPreference {
			e.filters = append(e.filters, formatKeys(u.Sel.Keys))
		}
	}
	isOwn, _ := tc.IsOwn(index)
	e.isOnlyOurs = isOwn && len(incoming)+len(outgoing) == len(e.filters)
	return e
}

// changeEgress performs a step of planRetry.
func changeEgress(s Step) error {
	link, err := netlink.LinkByName(s.Link)
	if err != nil {
		return err
	}
	index := link.Attrs().Index
	// With the protocol IP, the filter would miss packets that have a VLAN tag.
	at := netlink.FilterAttrs{LinkIndex: index, Parent: netlink.HANDLE_MIN_EGRESS, Priority: retryPreference, Protocol: unix.ETH_P_ALL}
	switch s.Op {
	case opDeleteFilters:
		return netlink.FilterDel(&netlink.U32{FilterAttrs: at})
	case opDeleteQdisc:
		_, err = tc.RemoveOwn(index)
		return err
	case opAddQdisc:
		err = tc.AddOwn(index)
	case opAddFilter:
		keys := refusalKeys(s.service)
		sel := &netlink.TcU32Sel{Flags: netlink.TC_U32_TERMINAL, Nkeys: uint8(len(keys)), Keys: keys}
		drop := &netlink.GenericAction{ActionAttrs: netlink.ActionAttrs{Action: netlink.TC_ACT_SHOT}}
		err = netlink.FilterAdd(&netlink.U32{FilterAttrs: at, Sel: sel, Actions: []netlink.Action{drop}})
	}
	if err != nil {
		return fmt.Errorf("%w; --retry needs the qdisc clsact and the modules cls_u32 and act_gact; `--retry none` turns it off", err)
	}
	return nil
}
