package vip

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
)

// albPortsOf returns the state of the ports of each balance-alb bond, as a text that is only compared. The keys are the
// indexes of the bonds and of the interfaces above them.
//
// Such a bond writes the MAC address of one of its ports into each ARP reply (rlb_arp_xmit in the kernel's bond_alb.c).
// If that port fails, the bond corrects the neighbors late or never.
func albPortsOf(links []netlink.Link) map[int]string {
	ports := map[int]string{}
	var spread func(lower *netlink.LinkAttrs, state string)
	spread = func(lower *netlink.LinkAttrs, state string) {
		if strings.Contains(ports[lower.Index], state) {
			return // a tunnel can be both a child and a port of a bridge
		}
		ports[lower.Index] += state
		for _, l := range links {
			upper := l.Attrs()
			isChild := upper.ParentIndex == lower.Index && upper.NetNsID < 0 // otherwise the index is of another namespace
			if isChild || upper.Index == lower.MasterIndex {
				spread(upper, state)
			}
		}
	}
	for _, l := range links {
		if bond, ok := l.(*netlink.Bond); ok && bond.Mode == netlink.BOND_MODE_BALANCE_ALB {
			spread(bond.Attrs(), workingPorts(bond, links))
		}
	}
	return ports
}

// workingPorts includes the MAC addresses, because the ports swap them when another one becomes the active port.
func workingPorts(bond *netlink.Bond, links []netlink.Link) (state string) {
	for _, l := range links {
		a := l.Attrs()
		port, ok := a.Slave.(*netlink.BondSlave)
		if ok && a.MasterIndex == bond.Index && port.MiiStatus == netlink.BondLinkUp {
			state += fmt.Sprintln(a.Index, a.HardwareAddr)
		}
	}
	return state
}

// announceOwnAddresses announces the machine's primary IPv4 addresses on each balance-alb bond whose ports have changed.
// The answers to health checks go to them, and each announcement of a VIP postpones the bond's own correction.
func (k *Keeper) announceOwnAddresses(before []Link, now KernelState) {
	for _, link := range now.Links {
		changed := func(old Link) bool { return old.Index == link.Index && old.albPorts != link.albPorts }
		if link.albPorts == "" || !slices.ContainsFunc(before, changed) {
			continue
		}
		for _, h := range now.Held {
			mayBeVIP := h.Managed || h.Secondary || h.Addr.IsSingleIP()
			if h.Interface == link.Name && h.Addr.Addr().Is4() && !mayBeVIP {
				_ = k.sys.Announce(link, h.Addr.Addr()) // without it, the bond corrects the neighbors some seconds later
			}
		}
	}
}
