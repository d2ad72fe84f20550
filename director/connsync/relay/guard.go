package relay

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host/tc"
)

// The backup daemon believes every message, and any user may send multicast on lo. So two filters (tc-u32(8)) let only
// messages from writerAddr reach its group.
const (
	passPreference = 7762
	dropPreference = 7763
)

func guardFilters() []*netlink.U32 {
	const sourceAt, destinationAt = 12, 16
	match := func(at int32, a netip.Addr) netlink.TcU32Key {
		return netlink.TcU32Key{Off: at, Mask: 0xffffffff, Val: binary.BigEndian.Uint32(a.AsSlice())}
	}
	filter := func(preference uint16, action netlink.TcAct, keys ...netlink.TcU32Key) *netlink.U32 {
		return &netlink.U32{
			FilterAttrs: netlink.FilterAttrs{LinkIndex: loopback, Parent: netlink.HANDLE_MIN_INGRESS, Priority: preference, Protocol: unix.ETH_P_IP},
			Sel:         &netlink.TcU32Sel{Flags: netlink.TC_U32_TERMINAL, Nkeys: uint8(len(keys)), Keys: keys},
			Actions:     []netlink.Action{&netlink.GenericAction{ActionAttrs: netlink.ActionAttrs{Action: action}}},
		}
	}
	return []*netlink.U32{
		filter(passPreference, netlink.TC_ACT_OK, match(destinationAt, backupGroup), match(sourceAt, writerAddr)),
		filter(dropPreference, netlink.TC_ACT_SHOT, match(destinationAt, backupGroup)),
	}
}

func installed(have []netlink.Filter, f *netlink.U32) bool {
	return slices.ContainsFunc(have, func(h netlink.Filter) bool { return h.Attrs().Priority == f.Priority })
}

// guard adds the filters that are missing.
func guard() error {
	have, _ := tc.Filters(loopback, netlink.HANDLE_MIN_INGRESS) // without the qdisc there are none
	for _, f := range guardFilters() {
		if installed(have, f) {
			continue
		}
		err := netlink.QdiscAdd(tc.Clsact(loopback))
		if err == nil || errors.Is(err, unix.EEXIST) {
			err = netlink.FilterAdd(f)
		}
		if err != nil {
			return fmt.Errorf("a user of this machine could forge connections, because no tc filter can be added to lo "+
				"(it needs sch_ingress, cls_u32 and act_gact): %w", err)
		}
	}
	return nil
}

// removeGuard removes the filters, and the qdisc if they were its only ones.
func removeGuard() error {
	have, _ := tc.Filters(loopback, netlink.HANDLE_MIN_INGRESS) // without the qdisc there are none
	removed := false
	for _, f := range slices.Backward(guardFilters()) {
		if !installed(have, f) {
			continue
		}
		if err := netlink.FilterDel(&netlink.U32{FilterAttrs: f.FilterAttrs}); err != nil {
			return fmt.Errorf("remove a filter on lo: %w", err)
		}
		removed = true
	}
	if removed && tc.Unused(loopback) {
		_ = netlink.QdiscDel(tc.Clsact(loopback)) // it fails if another program has made the qdisc ingress
	}
	return nil
}
