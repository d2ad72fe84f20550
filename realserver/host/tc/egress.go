package tc

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// EgressAt returns the place of an egress filter. It has no handle, so in a deletion it means all filters of that priority.
func EgressAt(link int, priority, protocol uint16) netlink.FilterAttrs {
	return netlink.FilterAttrs{LinkIndex: link, Parent: netlink.HANDLE_MIN_EGRESS, Priority: priority, Protocol: protocol}
}

// SetEgress gives an interface exactly these egress filters at the caller's priorities, and the qdisc clsact if they need it.
// qdisc is what Kinds has for the interface. Filters that are right stay, so no packet passes meanwhile.
// It reports whether it has tried to change a filter.
func SetEgress(link int, qdisc string, want []*netlink.U32, priorities ...uint16) (changed bool, _ error) {
	if qdisc != "" && qdisc != "clsact" && len(want) > 0 {
		// It would accept the filters, and apply them to incoming packets.
		return false, fmt.Errorf(
			"it has the qdisc %s, which can't filter outgoing packets; use clsact for your filters instead", qdisc)
	}
	surplus, missing, err := CompareEgress(link, qdisc, want, priorities...)
	if err != nil {
		return false, err
	}
	if qdisc == "" && len(missing) > 0 {
		if err := AddOwn(link); err != nil {
			return true, err
		}
	}
	for _, at := range surplus {
		if err := netlink.FilterDel(&netlink.U32{FilterAttrs: at}); err != nil && !errors.Is(err, unix.ENOENT) {
			return true, fmt.Errorf("remove filters: %w", err)
		}
	}
	for _, f := range missing {
		if err := netlink.FilterAdd(f); err != nil {
			return true, fmt.Errorf("add a filter: %w", err)
		}
	}
	return len(surplus)+len(missing) > 0, nil
}

// CompareEgress returns the filters that SetEgress would delete, and those that it would add.
func CompareEgress(
	link int, qdisc string, want []*netlink.U32, priorities ...uint16,
) (surplus []netlink.FilterAttrs, missing []*netlink.U32, _ error) {
	if qdisc == "" {
		return nil, want, nil
	}
	have, err := Filters(link, netlink.HANDLE_MIN_EGRESS)
	if err != nil {
		return nil, nil, fmt.Errorf("list filters: %w", err)
	}
	absent := make(map[string]bool, len(want))
	needed := map[uint16]bool{} // by priority
	for _, f := range want {
		absent[matches(f)], needed[f.Priority] = true, true
	}
	for _, f := range have {
		u, ok := f.(*netlink.U32)
		if !ok || !slices.Contains(priorities, u.Priority) {
			continue
		}
		if m := matches(u); absent[m] {
			delete(absent, m)
			continue
		}
		at := EgressAt(link, u.Priority, u.Protocol)
		if needed[u.Priority] {
			at.Handle = u.Handle
		}
		surplus = append(surplus, at)
	}
	missing = slices.DeleteFunc(slices.Clone(want), func(f *netlink.U32) bool { return !absent[matches(f)] })
	return slices.Compact(surplus), missing, nil
}

// matches returns a text that is equal for filters that match the same packets.
func matches(f *netlink.U32) string {
	isPadding := func(k netlink.TcU32Key) bool { return k.Mask == 0 } // package netlink adds such keys
	return fmt.Sprint(slices.DeleteFunc(slices.Clone(f.Sel.Keys), isPadding))
}
