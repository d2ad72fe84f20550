package realserver

import (
	"fmt"
	"net/netip"
	"slices"
)

func (s State) isDirector() bool { return len(s.Balance) > 0 || s.balancesMarks }

func (s State) balances(addr netip.Addr) bool {
	return slices.ContainsFunc(s.Balance, func(b LocalService) bool { return b.Service.Addr() == addr })
}

// withManagedVIPs moves the VIPs that a cluster manager has given this director from Addrs to Held:
// those on a network card that IPVS balances here. A firewall mark may stand for any VIP.
func (s State) withManagedVIPs(goal Goal) State {
	isManaged := func(a Addr) bool {
		addr := a.Prefix.Addr()
		return goal.has(addr) && s.isCard(a.Link) && (s.balances(addr) || s.balancesMarks)
	}
	s.Held = slices.Concat(s.Held, filter(s.Addrs, isManaged))
	s.Addrs = slices.DeleteFunc(slices.Clone(s.Addrs), isManaged)
	return s
}

func (s State) hasAddressManager() bool { return s.managerRuns != nil && s.managerRuns() }

// mayDirectFromLoopback reports whether this may be a single director with the VIP on lo. The ARP settings would take all its clients away.
// Under a cluster manager it would be a standby, because the active director gets the VIP on a card.
func (d *diagnosis) mayDirectFromLoopback() bool {
	if d.isRecorded || !d.hadVIP || balancedHere(d.have, d.vip) == nil {
		return false
	}
	return slices.ContainsFunc(d.facingCards(), d.answersNeighborsOn) && !d.have.hasAddressManager()
}

// checkDirector notes what IPVS on this machine leaves open.
func (d *diagnosis) checkDirector() {
	if svc := balancedHere(d.have, d.vip); svc != nil && d.vip.Method != NAT {
		d.doubt(Finding{
			What: fmt.Sprintf("IPVS on this machine balances %s %s to other machines", svc.Protocol, svc.Service),
			Why:  "packets from another director are balanced a second time and can loop (see docs/two-servers.md); " + clientTest,
		})
	}
}

// keepsFaults reports whether ipvsd itself holds the VIP, so that no cluster manager repairs this machine at a failover.
// A director that holds it on lo is an exception, unless setup ran there: the ARP settings could take its clients away.
func (d *diagnosis) keepsFaults(heldByIpvsd []Addr) bool {
	return slices.ContainsFunc(heldByIpvsd, func(a Addr) bool { return d.isVIP(a) && (d.isRecorded || d.have.isCard(a.Link)) })
}

// needsNoFixes reports whether the faults of a director would matter only after a failover, and none can come.
// What setup has made must still be complete.
func (d *diagnosis) needsNoFixes() bool {
	if len(d.faults) == 0 || d.isRecorded || d.isMisplaced {
		return false
	}
	return d.have.isSingle != nil && d.have.isSingle(d.vip.Addr)
}

// The reasons why a fault does no harm on the active director.
const (
	afterFailover = "on the active director, that matters only after a failover; " +
		"a cluster manager may then put the VIP on lo (lvs_support). To test it, run this command on a standby"
	withSecondDirector = "this is a single director, so that matters only when you add a second one"
)

// asActiveDirector turns the faults of an active director into doubts: it serves, and it must answer ARP.
func (d *diagnosis) asActiveDirector(why string) {
	d.seemsActive = true
	for _, f := range d.faults {
		f.Why = why
		f.Cure = fmt.Sprintf("ipvsd realserver setup --vip %s --method %s", d.vip.Addr, d.vip.Method)
		d.doubt(f)
	}
	d.faults = nil
}
