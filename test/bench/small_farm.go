package main

import (
	"fmt"
	"net/netip"
	"time"
)

// twenty real servers, checked like the thousand.
var twenty = plan{virtuals: 5, reals: 4, check: "http", interval: thousand.interval, timeout: thousand.timeout}

// smallSpan is the longest time between two garbage collections of a Go program.
const smallSpan = 2 * time.Minute

// benchSmallFarm measures the CPU time and the memory for twenty real servers.
func benchSmallFarm(b *bench) {
	s := b.site()
	s.web()
	b.smallDirector(s)
	b.smallPair(s)
}

// smallDirector compares a single director with ldirectord and keepalived.
func (b *bench) smallDirector(s *site) {
	m := meter{site: s, plan: twenty, checks: s.requests, spans: 1, span: smallSpan}
	ours := m.run(s.ipvsd(twenty))
	ldirectord := m.run(s.ldirectord(twenty))
	keepalived := m.run(s.keepalived(twenty))

	const what = "one director with 20 real servers"
	for _, r := range effortRows(what, ours, "ldirectord", ldirectord) {
		r.bar = "< 1 ×"
		r.pass = r.ratio > 0 && r.ratio < 1
		b.report.row(r)
	}
	for _, r := range effortRows(what, ours, "keepalived", keepalived) {
		b.report.row(r)
	}
	b.report.note("%.2f checks a second, ldirectord %.2f, keepalived %.2f", ours.rate, ldirectord.rate, keepalived.rate)
}

// smallPair compares pairs of directors, with their default settings and with connection sync.
func (b *bench) smallPair(s *site) {
	const gateway = "192.168.0.101" // to the real servers
	p := twenty
	p.address = netip.MustParseAddr(shared)
	m := meter{site: s, plan: p, checks: s.requests, spans: 1, span: smallSpan}
	lan := b.segment(s.net, "pair", 0)
	lan.ports = nil
	lan.farm = &p
	s.node.Attach(lan.bridge, "eth1", gateway+"/24")

	measure := func(k kind) (e effort) {
		d := lan.duo(k)
		for _, l := range d.directors {
			l.host.Route("10.0.0.0/8", gateway)
		}
		d.start()
		defer d.stop()
		d.settled()
		d.unwatched(func() {
			m.warmUp()
			e = m.average(d.directors[:]...)
		})
		return e
	}
	ours := measure(kind{name: "ipvsd"})
	peer := measure(kind{name: "keepalived", advert: "1"})
	for _, r := range effortRows("a director of a pair with 20 real servers", ours, "keepalived", peer) {
		b.report.row(r)
	}
	fast := measure(kind{name: "keepalived", advert: "0.1"})
	r := effortRows("a director of a pair with 20 real servers", ours, "keepalived with `advert_int 0.1`:", fast)[0]
	r.bar, r.pass = "≤ 11 ×", ours.share <= 11*fast.share
	b.report.row(r)
	b.report.note("%.2f checks a second from each director, keepalived %.2f", ours.rate, peer.rate)
}

// effortRows returns the rows for CPU time and memory.
func effortRows(what string, ours effort, peerName string, peer effort) []row {
	return []row{
		{
			what: "processor, " + what, ours: percentOfCore(ours.share),
			peer: peerName + " " + percentOfCore(peer.share), ratio: quotient(ours.share, peer.share),
		},
		{
			what: "memory, " + what, ours: fmt.Sprintf("%.0f MB", ours.memory),
			peer: fmt.Sprintf("%s %.0f MB", peerName, peer.memory), ratio: quotient(ours.memory, peer.memory),
		},
	}
}
