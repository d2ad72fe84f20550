package realserver

import (
	"fmt"
	"net/netip"
	"slices"
)

// removeMisplaced returns a fault for each address of the VIP that does damage, and continues without these addresses.
func (d *diagnosis) removeMisplaced() (faults []Finding) {
	for _, a := range d.places() {
		f := Finding{What: fmt.Sprintf("%s is on %s as %s", d.vip.Addr, a.Link, a.Prefix)}
		if d.have.isCard(a.Link) {
			f.Why, f.Cure = d.damageOnCard(a)
			d.wasRevealed = d.wasRevealed || f.Cure != ""
		} else if f.Why = d.damageByMask(a, f.What); f.Why != "" {
			f.Cure = d.deletion(a)
		}
		if f.Why == "" {
			continue
		}
		d.have.Addrs = filter(d.have.Addrs, func(other Addr) bool { return other != a })
		if d.vip.Addr.Is6() && a.Link == d.vip.Link() { // an interface can't have an IPv6 address with two masks
			a.Prefix = netip.PrefixFrom(d.vip.Addr, 128)
			f.Cure += " && " + Step{Op: OpAdd, Addr: a}.Command()
			d.have.Addrs = append(d.have.Addrs, a)
		}
		faults = append(faults, f)
	}
	return faults
}

// damageOnCard returns the damage of a VIP on a network card, if any. The fix is empty if deleting it may be wrong.
func (d *diagnosis) damageOnCard(a Addr) (why, fix string) {
	why = "on that interface, this machine answers ARP or neighbor solicitations for the VIP"
	if d.vip.Addr.Is6() {
		why += ", or announces it in its own solicitations"
	}
	if d.vip.Method == NAT {
		why = "with nat, only the director may have the VIP, but this machine answers for it"
	}
	switch ipv4 := d.vip.Addr.Is4(); {
	case ipv4 && (!d.answersOn(a.Link) || d.answersAreFiltered()):
		return "", ""
	case !ipv4 && d.discoveryIsFiltered():
		return "", ""
	case d.isMainAddress(a):
		return why + "; it has no other address, so check that this is the VIP, and see " + byHandPage, ""
	case d.have.hasAddressManager():
		return why + "; a cluster manager runs here and may have put it there, but IPVS doesn't balance it; see " + byHandPage, ""
	case ipv4 && d.firewall().unread != "":
		return why + ", unless a rule prevents that; " + d.firewall().whyNoRule() + "; see " + byHandPage, ""
	}
	return why + "; only the active director may do that, so skip the fix there", d.deletion(a)
}

// isMainAddress reports whether the node would be cut off without this address.
func (d *diagnosis) isMainAddress(a Addr) bool {
	own := d.have.ownAddrs(d.vip.Addr.Is6())
	if leavesBy(d.replies, a.Link) {
		own = filter(own, func(b Addr) bool { return b.Link == a.Link })
	}
	return len(own) == 1
}

// damageByMask returns the damage of a VIP's mask on lo, a dummy interface or a tunnel, if any.
func (d *diagnosis) damageByMask(a Addr, what string) string {
	network := a.Prefix.Masked()
	isUnrouted := d.vip.Addr.Is4() && network.Bits() == 0 // as after `ifconfig lo:0 VIP/32`; the kernel adds no route for it
	if network.IsSingleIP() || isUnrouted {
		return ""
	}
	if a.Link == "lo" && d.vip.Addr.Is4() {
		return fmt.Sprintf("with this mask this machine treats the whole network %s as its own", network)
	}
	neighbor := network.Addr().Next()
	for hasAddr(d.have.Addrs, neighbor) {
		neighbor = neighbor.Next()
	}
	hops := d.have.nextHops(routeQuery{to: neighbor})
	isDiverted := len(hops) == 0 || leavesBy(hops, a.Link)
	if isDiverted && slices.ContainsFunc(d.have.cards(), d.isOnVIPNetwork) {
		return fmt.Sprintf("with this mask, packets for %s go to %s instead of the network", network, a.Link)
	}
	d.doubt(Finding{
		What: what,
		Why:  fmt.Sprintf("with this mask, packets for %s can go to %s; `ip route get %s` shows where they go", network, a.Link, neighbor),
	})
	return ""
}

// deletion returns the command that deletes only this address. With the first IPv4 address of a network,
// the kernel by default deletes the later ones.
func (d *diagnosis) deletion(a Addr) string {
	command := Step{Op: OpRemove, Addr: a}.Command()
	siblings := filter(d.have.Addrs, func(b Addr) bool { return b.Link == a.Link && b.Prefix.Masked() == a.Prefix.Masked() })
	if d.vip.Addr.Is4() && len(siblings) > 1 && siblings[0] == a {
		return fmt.Sprintf("sysctl -w %s=1 && %s", conf4(a.Link, "promote_secondaries"), command)
	}
	return command
}
