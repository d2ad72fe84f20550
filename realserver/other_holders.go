package realserver

import (
	"fmt"
	"net/netip"
	"slices"
)

// holderProbe finds the other machines that answer ARP or neighbor solicitations for the VIPs.
type holderProbe struct {
	ask     func(card string, vips []netip.Addr) (map[netip.Addr]string, error) // see Node.OtherHolders
	vips    []netip.Addr
	answers map[string]map[netip.Addr]string // by card, because each question takes time
}

func newHolderProbe(have State, goal Goal) *holderProbe {
	p := &holderProbe{ask: have.otherHolders, answers: map[string]map[netip.Addr]string{}}
	for _, vip := range goal.VIPs {
		p.vips = append(p.vips, vip.Addr)
	}
	return p
}

// otherHolder returns the MAC address of another machine that answers for the VIP, or "".
func (p *holderProbe) otherHolder(card string, vip netip.Addr) (mac string, err error) {
	if _, isKnown := p.answers[card]; !isKnown && p.ask != nil {
		answers, err := p.ask(card, p.vips)
		if err != nil {
			return "", err
		}
		p.answers[card] = answers
	}
	return p.answers[card][vip], nil
}

// checkOtherHolders tests whether this machine is the active director: a table that was left behind on a real server,
// or that of kube-proxy, looks the same. It must be the last check.
func (d *diagnosis) checkOtherHolders(probe *holderProbe) {
	d.have.Addrs = slices.Concat(d.have.Addrs, d.have.Held)
	asked := "ARP"
	if d.vip.Addr.Is6() {
		asked = "neighbor solicitations"
	}
	note := Finding{
		What: fmt.Sprintf("this machine counts as the active director, because it answers %s for %s and has an IPVS table",
			asked, d.vip.Addr),
		Why: "if another machine is the director, this one takes its clients; " + d.arpTest(),
	}
	for _, card := range filter(d.facingCards(), d.answersNeighborsOn) {
		other, err := probe.otherHolder(card, d.vip.Addr)
		if err != nil {
			d.doubt(Finding{What: fmt.Sprintf("could not probe whether another machine answers %s on %s: %v", asked, card, err)})
		}
		if other == "" {
			continue
		}
		both := fmt.Sprintf("both this machine and %s answer %s for %s on %s", other, asked, d.vip.Addr, card)
		if d.mayBeActiveActive(card) {
			note = Finding{What: both, Why: "that is harmless only if routers send the VIP's packets to the directors' own addresses"}
			continue
		}
		// There is no command, because this may be the director, and the other machine the broken one.
		d.fault(Finding{
			What: both,
			Why:  "only the active director may answer; a real server must hide the VIP (kube-proxy: strictARP); see " + byHandPage,
		})
		return
	}
	d.doubt(note)
}

func (d *diagnosis) answersNeighborsOn(card string) bool {
	if d.vip.Addr.Is4() {
		return d.answersOn(card) && !d.hasRuleAgainstAnswers()
	}
	isOnCard := slices.ContainsFunc(d.places(), func(a Addr) bool { return a.Link == card })
	return isOnCard && d.firewall().find(dropsAdvertisements, d.vip.Addr) == ""
}

// mayBeActiveActive reports whether the VIP may be routed to several machines, so that nobody asks for it on this card.
// They could be directors, whose replies must bypass them, or the ends of tunnels.
func (d *diagnosis) mayBeActiveActive(card string) bool {
	return !d.isOnVIPNetwork(card) && (d.have.balancesWithoutNAT || d.vip.Method != DR)
}
