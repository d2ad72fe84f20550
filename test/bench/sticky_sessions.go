package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/lab"
)

// benchStickySessions measures the farm of benchCPU with persistence, while one server keeps its sessions and another one loses them.
func benchStickySessions(b *bench) {
	s := b.site()
	s.web()
	client := s.outsideClient()
	p := thousand
	p.persistence = time.Hour
	m := meter{site: s, plan: p, checks: s.requests, spans: 1, span: 2 * p.interval}
	peer := m.run(s.keepalived(p))

	daemon := s.ipvsd(p)
	defer s.end(daemon)
	m.warmUp()
	addSessions := func(virtual, count int) {
		client.Flood(lab.Flood{Via: s.director.MAC("eth1"), To: p.vip(virtual), Flags: lab.SYN, First: 1000 * virtual, N: count, Packets: count})
	}
	addSessions(0, 100)
	s.command("drain", p.real(0, 0).String())
	s.command("real", "set", p.vip(0).String(), p.real(0, 1).String(), "--weight", "0")
	few := s.measureSessions(p, daemon)
	for i := range p.virtuals {
		addSessions(i, 1000)
	}
	many := s.measureSessions(p, daemon)

	b.report.row(row{
		what: "processor, 1,000 checked real servers, 100,000 sticky sessions and a drain", ours: percentOfCore(many.share),
		peer: "keepalived " + percentOfCore(peer.share), ratio: quotient(many.share, peer.share),
	})
	b.report.row(row{
		aside: true, what: fmt.Sprintf("  with %d sessions, to that with %d", many.sessions, few.sessions), ours: percentOfCore(many.share),
		peer: percentOfCore(few.share), ratio: quotient(many.share, few.share), bar: "≤ 1.2 ×", pass: many.share <= 1.2*few.share,
	})
	b.report.row(row{
		aside: true, what: "  the same for one more drain", ours: ms(many.drain),
		peer: ms(few.drain), ratio: quotient(many.drain, few.drain), bar: "≤ 1.2 ×", pass: quotient(many.drain, few.drain) <= 1.2,
	})
}

// stickyEffort is what the director needs beside so many sessions.
type stickyEffort struct {
	sessions uint32
	share    float64       // of a core
	drain    time.Duration // for the command
}

func (s *site) measureSessions(p plan, daemon *lab.Proc) (e stickyEffort) {
	time.Sleep(100 * time.Second) // the unfinished handshakes expire, and their sessions stay
	e.share = medianShare(3, 2*p.interval, daemon.PID())
	var drains []time.Duration
	for range rounds {
		began := time.Now()
		s.command("drain", p.real(0, 2).String())
		drains = append(drains, time.Since(began))
		s.command("enable", p.real(0, 2).String(), "--wait")
	}
	e.drain = median(drains)

	keys := make([]table.ServiceKey, p.virtuals)
	for i := range keys {
		keys[i] = p.key(i)
	}
	have, err := s.b.kernelOf(s.director).Read(context.Background(), keys...)
	s.b.stage.must(err)
	if !have.State[p.key(0)].Reals[p.real(0, 0)].Shielded {
		s.b.stage.Fatalf("the draining server has no shield:\n%s", tail(daemon.Output()))
	}
	for _, c := range have.Reals {
		e.sessions += c.Persistent
	}
	return e
}

// command gives the running ipvsd a command.
func (s *site) command(args ...string) {
	s.director.Run(append([]string{s.b.ipvsd, "--socket", filepath.Join(s.dir, "ipvsd.sock")}, args...)...)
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
