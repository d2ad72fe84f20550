package main

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// benchWatching measures what it costs to notice deaths between two checks, with 1,000 real servers.
func benchWatching(b *bench) {
	s := b.site()
	s.web()
	s.net.Bridge("outside")
	s.director.Attach("outside", "eth1", "198.51.100.1/24")
	client := s.net.Bare("client").Attach("outside", "eth0", "198.51.100.2/24")
	client.Route("192.0.2.0/24", "198.51.100.1")
	s.node.Route("198.51.100.0/24", "192.0.2.1")
	p := thousand
	p.interval = time.Hour
	share := func(watch bool) float64 {
		file := s.ipvsdFile(p)
		text, err := os.ReadFile(file)
		b.stage.must(err)
		s.write("ipvsd.toml", strings.Replace(string(text), "[director]\n", fmt.Sprintf("[director]\nwatch_between_checks = %t\n", watch), 1))
		daemon := s.director.Start(s.ipvsdArgs(file)...)
		defer s.end(daemon)
		time.Sleep(8 * time.Second) // until all have had their first check
		load := client.Load("http://" + p.vip(0).String() + "/")
		defer func() {
			if r := load.Stop(); r.OK == 0 || len(r.Failed) > 0 {
				b.stage.Fatalf("%v\n%s", r, daemon.Output())
			}
		}()
		return shareOfCore(4*time.Second, daemon.PID())
	}
	with, without := share(true), share(false)
	b.report.row(row{
		what: "processor for watching 1,000 real servers between checks", ours: percentOfCore(with - without),
		bar: "≤ 1 %", pass: with-without <= 0.01,
	})
	b.report.note("the whole daemon under traffic: %s, with watch_between_checks = false %s", percentOfCore(with), percentOfCore(without))
}
