package tc

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// ownMark is an empty filter chain that marks a qdisc as created by ipvsd. No packet visits it. Unlike a state file, it
// ends with the qdisc, so it never claims one that an operator has created in the same place.
var ownMark = netlink.NewChain(netlink.HANDLE_MIN_EGRESS, 7760)

// AddOwn adds the qdisc clsact to an interface, and marks it for RemoveOwn.
func AddOwn(link int) error {
	if err := netlink.QdiscAdd(Clsact(link)); err != nil {
		if kinds, _ := Kinds(); kinds[link] == "clsact" {
			return nil // another user of filters was faster
		}
		return fmt.Errorf("add qdisc clsact: %w", err)
	}
	if err := netlink.ChainAdd(linkAt(link), ownMark); err != nil {
		return fmt.Errorf("mark qdisc clsact: %w", err)
	}
	return nil
}

// IsOwn reports whether AddOwn of any process has added the qdisc clsact of an interface.
func IsOwn(link int) (bool, error) {
	chains, err := host.Dump(func() ([]netlink.Chain, error) { return netlink.ChainList(linkAt(link), ownMark.Parent) })
	return slices.Contains(chains, ownMark), err
}

// RemoveOwn deletes the qdisc clsact of an interface, if AddOwn of any process has added it and it has no filter.
// Meanwhile, the kernel drops all that the interface sends or has queued.
func RemoveOwn(link int) (removed bool, err error) {
	isOwn, err := IsOwn(link)
	if err != nil {
		return false, err
	}
	if !isOwn || !Unused(link) {
		return false, nil
	}
	err = netlink.QdiscDel(Clsact(link))
	return err == nil, err
}

// RemoveAllOwn calls RemoveOwn for each interface, and returns the names of those that have lost the qdisc.
func RemoveAllOwn() (names []string, _ error) {
	links, err := host.ReadLinks()
	if err != nil {
		return nil, fmt.Errorf("remove qdisc clsact: list interfaces: %v", err)
	}
	var errs []error
	for _, link := range links {
		a := link.Attrs()
		removed, err := RemoveOwn(a.Index)
		if err != nil {
			errs = append(errs, fmt.Errorf("remove qdisc clsact from %s: %v", a.Name, err))
		}
		if removed {
			names = append(names, a.Name)
		}
	}
	return names, errors.Join(errs...)
}
