package realserver

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// checkARP checks that no ARP packet of the node has the VIP as its sender.
func (d *diagnosis) checkARP() {
	if !d.vip.Addr.Is4() || !d.isLocal() {
		return
	}
	if d.mayDirectFromLoopback() {
		d.seemsActive = true
		return
	}
	d.checkCards(d.answersOn, d.answersAreFiltered, arpIgnore(d.have))
	if mute := filter(d.facingCards(), func(card string) bool { return d.have.effective(card, "arp_ignore") == 8 }); len(mute) > 0 {
		d.doubt(Finding{
			What: "arp_ignore is 8 on " + someOf(mute) + ", which also hides this machine's own address",
			Why:  "the director then needs a static ARP entry for it; " + clientTest,
		})
	}
	if d.vip.Method != NAT { // with nat, no reply has the VIP as its source
		d.checkCards(d.announcesOn, d.requestsAreFiltered, []Setting{arpAnnounce(d.have)})
	}
}

// checkCards asks for the settings if a card reveals the VIP. That does no harm in a network in which nobody uses the VIP.
func (d *diagnosis) checkCards(reveals func(card string) bool, isFiltered func() bool, fixes []Setting) {
	cards := filter(d.have.cards(), reveals)
	if len(cards) == 0 || isFiltered() {
		return
	}
	facing := d.facingCards()
	isFault := slices.ContainsFunc(cards, func(card string) bool { return slices.Contains(facing, card) })
	for _, s := range filter(fixes, func(s Setting) bool { return s.Old != s.New }) {
		f := s.step().finding()
		if isFault {
			d.fault(f)
			d.wasRevealed = d.hadVIP
			continue
		}
		f.What += fmt.Sprintf(", so %s is not hidden on %s", d.vip.Addr, someOf(cards))
		f.Why = "that matters only if such an interface is connected to the VIP's network; " + d.arpTest()
		d.doubt(f)
	}
}

// mayHaveStaleNeighbors reports whether the checks so far show that the node has revealed an IPv4 VIP that it must hide.
func (d *diagnosis) mayHaveStaleNeighbors() bool {
	return d.wasRevealed && d.vip.Addr.Is4() && !hasAddr(d.have.Held, d.vip.Addr)
}

// staleNeighbors returns the warning and the cure for VIPs that the node has revealed.
func staleNeighbors(vips ...netip.Addr) (what, cure string) {
	what = fmt.Sprintf("neighbors may keep this machine's MAC address for %s, and bypass the director", vips[0])
	cure = fmt.Sprintf("run `arping -U -c 3 -I INTERFACE %s` on the active director", vips[0])
	if len(vips) > 1 {
		cure += "; repeat that for " + strings.Trim(fmt.Sprint(vips[1:]), "[]")
	}
	return what, cure
}

// facingCards returns the cards in the VIP's subnet, or else those that replies use, or else all.
func (d *diagnosis) facingCards() []string {
	all := d.have.cards()
	if cards := filter(all, d.isOnVIPNetwork); len(cards) > 0 {
		return cards
	}
	if cards := filter(all, func(card string) bool { return leavesBy(d.replies, card) }); len(cards) > 0 {
		return cards
	}
	return all
}

func (d *diagnosis) isOnVIPNetwork(card string) bool {
	return slices.ContainsFunc(d.have.Addrs, func(a Addr) bool {
		return a.Link == card && !a.Prefix.IsSingleIP() && a.Prefix.Contains(d.vip.Addr)
	})
}

// answersOn follows arp_ignore() in net/ipv4/arp.c.
func (d *diagnosis) answersOn(card string) bool {
	isOnCard := slices.ContainsFunc(d.places(), func(a Addr) bool { return a.Link == card })
	switch d.have.effective(card, "arp_ignore") {
	case 1:
		return isOnCard
	case 2:
		return isOnCard && d.isOnVIPNetwork(card)
	case 3:
		return slices.ContainsFunc(d.places(), func(a Addr) bool { return indexAddr(d.have.hostScoped, a) < 0 })
	case 8:
		return false
	}
	return true
}

// announcesOn follows arp_solicit() in net/ipv4/arp.c, for a reply that needs its next hop's MAC address.
func (d *diagnosis) announcesOn(card string) bool {
	switch d.have.effective(card, "arp_announce") {
	case 1:
		return d.isOnVIPNetwork(card)
	case 2:
		return false
	}
	return d.have.hasIPv4(card)
}

func (d *diagnosis) hasRuleAgainstAnswers() bool {
	return d.firewall().find(dropsARPQuestions, d.vip.Addr) != "" || d.firewall().find(hidesARPSender, d.vip.Addr) != ""
}

func (d *diagnosis) answersAreFiltered() bool {
	task := fmt.Sprintf("keeps this machine from answering ARP for %s", d.vip.Addr)
	return d.leftToFirewall(dropsARPQuestions, task, d.arpTest()) || d.leftToFirewall(hidesARPSender, task, d.arpTest())
}

func (d *diagnosis) requestsAreFiltered() bool {
	test := fmt.Sprintf("while clients connect, `tcpdump -Q out -ni any arp src host %s` must show nothing here", d.vip.Addr)
	return d.leftToFirewall(hidesARPSender, fmt.Sprintf("keeps %s out of this machine's ARP requests", d.vip.Addr), test)
}

// discoveryIsFiltered reports whether rules hide an IPv6 VIP on a card. Dropping the answers is not enough: the solicitation
// for a reply's next hop has the VIP as its source, and the router learns from it (ndisc_solicit() in net/ipv6/ndisc.c).
func (d *diagnosis) discoveryIsFiltered() bool {
	if d.firewall().find(dropsOwnSolicitations, d.vip.Addr) == "" {
		return false
	}
	task := fmt.Sprintf("keeps %s out of neighbor discovery", d.vip.Addr)
	return d.leftToFirewall(dropsAdvertisements, task, d.arpTest()+"; replies may also need a permanent neighbor entry for the router")
}

func (d *diagnosis) arpTest() string {
	command := fmt.Sprintf("arping -b -c 3 -I INTERFACE %s", d.vip.Addr)
	if d.vip.Addr.Is6() {
		command = fmt.Sprintf("ndisc6 -m %s INTERFACE", d.vip.Addr)
	}
	return "to test it, run `" + command + "` on another machine: only the director may answer"
}

// checkProxies checks for neighbor proxy entries. Only with such an entry does Linux answer
// neighbor solicitations for an IPv6 address of another interface.
func (d *diagnosis) checkProxies() {
	for _, p := range d.have.Proxies {
		if p.Addr == d.vip.Addr {
			d.fault(Finding{
				What: fmt.Sprintf("%s answers neighbor solicitations for %s as a proxy", p.Link, p.Addr),
				Why:  "clients then reach this machine directly, bypassing the director",
				Cure: fmt.Sprintf("ip -6 neigh del proxy %s dev %s", p.Addr, p.Link),
			})
		}
	}
}

// someOf lists the first few names. A machine with containers can have hundreds of interfaces.
func someOf(names []string) string {
	const most = 4
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
