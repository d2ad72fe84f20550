package main

import (
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// benchTraffic measures the farm of benchCPU without clients, and then while one virtual service has some.
func benchTraffic(b *bench) {
	s := b.site()
	s.web()
	client := s.outsideClient()
	m := meter{site: s, plan: thousand, checks: s.requests, spans: 1, span: time.Minute}
	oursQuiet, ours := m.runWithClients(s.ipvsd(thousand), client)
	m.span = 2 * thousand.interval // keepalived collects no garbage, so its intervals are alike
	peerQuiet, peer := m.runWithClients(s.keepalived(thousand), client)

	b.report.row(row{
		what: "processor, 1,000 checked real servers and 10 connections a second", ours: percentOfCore(ours.share),
		peer: "keepalived " + percentOfCore(peer.share), ratio: quotient(ours.share, peer.share),
	})
	b.report.note("%.0f checks a second, keepalived %.0f", ours.rate, peer.rate)
	added := ours.share - oursQuiet.share
	b.report.row(row{
		aside: true, what: "  what the clients add", ours: points(added), peer: "keepalived " + points(peer.share-peerQuiet.share),
		bar: "≤ 0.6 points", pass: 100*added <= 0.6,
	})
	b.report.note("without clients %s, keepalived %s", percentOfCore(oursQuiet.share), percentOfCore(peerQuiet.share))
}

// outsideClient adds a client on another network, so that the replies pass the director, as NAT requires.
func (s *site) outsideClient() *lab.Host {
	const gateway = "198.51.100.1"
	s.node.Route("198.51.100.0/24", "192.0.2.1")
	s.director.Attach("outside", "eth1", gateway+"/24")
	s.director.SetSysctl("net.ipv4.ip_forward", "1")
	client := s.net.Bare("client").Attach("outside", "eth0", "198.51.100.2/24")
	client.Route(vip.String()+"/32", gateway)
	return client
}

// runWithClients is like run, but measures a second time with 10 connections a second, all of which must be served.
func (m meter) runWithClients(daemon *lab.Proc, client *lab.Host) (without, with effort) {
	defer m.end(daemon)
	m.warmUp()
	without = m.measure(daemon)

	load := client.Load(fmt.Sprintf("http://%s/", m.plan.vip(0)), lab.Every(100*time.Millisecond))
	m.checks = func() int { return m.requests() - load.Report().OK }
	time.Sleep(m.plan.interval)
	with = m.measure(daemon)
	r := load.Stop()
	if r.OK != r.Sent {
		m.b.stage.Fatalf("not all clients were served: %v", r)
	}
	m.b.tell("all %d clients were served", r.OK)
	return without, with
}
