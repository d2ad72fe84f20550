package main

import (
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// benchSyncCPU compares the processor time of the active director with and without connection sync, at a rate of
// connections that is too low to fill the kernel's messages.
func benchSyncCPU(b *bench) {
	const reals = 100
	net := lab.New(b.stage)
	measure := func(bridge, sync string) float64 {
		s := b.segment(net, bridge, 0)
		farm := s.host(bridge+"-farm", "192.168.0.101")
		realServer(farm, shared)
		for i := range reals {
			s.webs = append(s.webs, fmt.Sprint("192.168.0.", 121+i))
			farm.AddAddr("eth0", s.webs[i]+"/24")
		}
		s.ports = []int{80}
		d := s.duo(kind{name: "ipvsd", sync: sync})
		d.start()
		defer d.stop()
		active, _ := d.settled()
		load := d.client.Load(sharedURL)
		var share float64
		d.unwatched(func() {
			time.Sleep(5 * time.Second)
			share = shareOfCore(time.Minute, active.proc.PID()) // long enough for several garbage collections
		})
		r := load.Stop()
		b.tell("[cluster.sync] %s: %s; %d of %d requests failed", sync, percentOfCore(share), len(r.Failed), r.Sent)
		return share
	}
	without, with := measure("off", "enabled = false"), measure("on", "enabled = true")
	b.report.row(row{
		what: "processor of the active director, 100 real servers, 50 connections a second", ours: percentOfCore(with),
		peer: "without connection sync " + percentOfCore(without), ratio: quotient(with, without),
	})
	added := with - without
	b.report.row(row{aside: true, what: "  what connection sync adds", ours: points(added), peer: "–", bar: "≤ 2.0 points", pass: 100*added <= 2})
}
