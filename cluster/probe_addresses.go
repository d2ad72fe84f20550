package cluster

import (
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

const never = time.Duration(1<<63 - 1)

const notProbed = "sending an ARP probe or neighbor solicitation failed"

// neighborProbes has the probes that the core requested, by group.
type neighborProbes map[string]*probe

// probe sends ARP probes or neighbor solicitations for the VIPs of one group.
type probe struct {
	every  time.Duration
	at     time.Duration      // when the next probes are due
	silent map[netip.Addr]int // consecutive probes without an answer

	answered  netip.Addr // the VIP of the last answer
	examining bool
}

// maxUnanswered is how many consecutive probes of one VIP may remain unanswered
// before the answers of the other VIPs of its group are only partial ones.
const maxUnanswered = 2

// claimPause is the minimum time between two announcements of other machines
// that the core receives for a group that this director holds. The core defends
// the VIPs each time. RFC 5227 warns of machines that do so against each other
// without end, and any machine on the segment can forge announcements from any
// number of MAC addresses. Adverts also show that two directors hold a group.
const claimPause = 100 * time.Millisecond

// probe starts, pauses or stops the probes for the VIPs of a group.
func (w neighborProbes) probe(a core.Probe, now time.Duration) {
	if a.Every <= 0 && !a.Paused {
		delete(w, a.Group)
		return
	}
	p := w[a.Group]
	if p == nil {
		p = &probe{at: never, silent: make(map[netip.Addr]int)}
		w[a.Group] = p
	}
	switch {
	case a.Paused:
		p.at = never
	case p.at == never:
		p.at = now
	default:
		p.at = min(p.at, now+a.Every)
	}
	p.every = a.Every
}

func (w neighborProbes) next() time.Duration {
	at := never
	for _, p := range w {
		at = min(at, p.at)
	}
	return at
}

// ask sends the probes that are due. The core has all earlier answers by then.
func (l *loop) ask(now time.Duration) {
	if l.probes.next() > now {
		return
	}
	for _, c := range l.host.Pending() { // the answers to the last probes
		l.handleAnnouncement(c)
	}
	for _, name := range sortedKeys(l.probes) {
		p := l.probes[name]
		if now < p.at {
			continue
		}
		p.at = max(p.at+p.every, now+p.every/2)
		failed := make(map[string]bool)
		for _, q := range l.network.probes[name] {
			if err := l.host.Query(q.link, q.addr, netip.Addr{}); err != nil {
				failed[q.link.Name] = true
				l.warnOnce(notProbed, "interface", q.link.Name, "err", err)
				continue
			}
			p.silent[q.addr]++
		}
		for _, face := range l.network.interfaces(name) {
			if !failed[face] { // a probe that was not sent cannot remain unanswered
				l.push(core.Asked{Group: name, Interface: face})
			}
		}
	}
}

// handleAnnouncement handles an ARP packet or neighbor advertisement of another
// machine: the answer of a witness, or one that concerns a VIP.
func (l *loop) handleAnnouncement(c vip.Announcement) {
	if slices.Contains(l.network.own, c.MAC) {
		return // this machine answers its own probe if it has two interfaces on one segment
	}
	l.lost.announced(c.Addr, l.now())
	for _, w := range l.witnesses.list {
		if w.addr == c.Addr && w.link.Ethernet && w.link.Name == c.Interface {
			l.witnessed(w)
		}
	}
	group, ours := l.network.groups[c.Addr]
	switch {
	case !ours:
	case l.holding.leases[group] != nil:
		le, now := l.holding.leases[group], l.now()
		if le.claimedAt == 0 || now >= le.claimedAt+claimPause {
			le.claimedAt, le.defended = now, nil
			l.push(core.Claimed{Group: group, MAC: c.MAC})
			l.flush()
		}
		if le.defended != nil && !le.defended[c.Addr] {
			le.defended[c.Addr] = true
			l.host.AnnounceThese([]netip.Addr{c.Addr}, false)
		}
	case l.probes[group] != nil:
		p := l.probes[group]
		p.silent[c.Addr], p.answered = 0, c.Addr
		partial := false
		for _, n := range p.silent {
			partial = partial || n > maxUnanswered
		}
		l.push(core.Answered{Group: group, Interface: c.Interface, MAC: c.MAC, Partial: partial})
	}
	l.flush()
}

// announce announces the VIPs of a group again. For a defense, handleAnnouncement does so for those that are claimed.
func (l *loop) announce(a core.Announce) {
	if le := l.holding.leases[a.Group]; le != nil && a.Kind == core.Defend {
		le.defended = make(map[netip.Addr]bool)
		return
	}
	l.host.AnnounceThese(l.holding.addrs(a.Group), true)
}
