package main

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// group are duos of one kind, each on a segment of its own, without traffic and
// without checks.
type group struct {
	kind
	duos []*duo
}

// group makes the duos of a kind. The lab has one processor, and a fast profile
// wants twice of it: there are half as many.
func (b *bench) group(net *lab.Net, k kind) *group {
	n := b.pairs
	if k.profile == "fast" || k.beside == "ipvsd fast" {
		n = (n + 1) / 2
	}
	g := &group{kind: k}
	for i := range n {
		g.duos = append(g.duos, b.segment(net, fmt.Sprintf("a%d%s", i, k.profile+k.advert), 0).duo(k))
	}
	return g
}

func (g *group) start() {
	for _, d := range g.duos {
		d.start()
	}
}

func (g *group) stop() {
	for _, d := range g.duos {
		d.stop()
	}
}

// rest waits until every duo is whole. Where loss has left one in a state that
// it doesn't leave by itself, it is started anew, beside the others.
func (g *group) rest() {
	deadline := time.Now().Add(15 * time.Second)
	for _, d := range g.duos {
		if _, _, ok := d.await(max(0, time.Until(deadline))); !ok {
			d.b.tell("%s: doesn't come to rest, and is started anew\n%s", d.name, d.said())
			d.stop()
			d.start()
		}
	}
	for _, d := range g.duos {
		d.settled()
	}
}

// unwatched calls f while this program doesn't watch the directors' addresses. Each renewal
// of a lifetime would wake it, and that would count as processor time of the directors.
func (g *group) unwatched(f func()) {
	for _, d := range g.duos {
		for _, l := range d.directors {
			l.holds.stop()
			defer func() { l.holds = d.b.watch(l.host, netip.MustParseAddr(shared)) }()
		}
	}
	f()
}

// benchIdle measures the processor time that the directors of an idle pair need.
func benchIdle(b *bench) {
	net := lab.New(b.stage)
	share := map[string]float64{}
	for _, k := range kinds {
		d := b.segment(net, "a"+k.profile+k.advert, 0).duo(k)
		g := &group{kind: k, duos: []*duo{d}}
		g.start()
		g.rest()
		g.unwatched(func() {
			time.Sleep(10 * time.Second)
			span := 10 * time.Second
			if k.beside == "" {
				span = 2 * time.Minute // Go collects garbage at least once in that time
			}
			share[k.name] = shareOfCore(span, d.directors[0].proc.PID(), d.directors[1].proc.PID())
		})
		g.stop()
		if k.beside != "" {
			r := row{
				what: "processor, an idle director of a pair, " + k.settings(), ours: percentOfCore(share[k.beside]),
				peer: "keepalived " + percentOfCore(share[k.name]), // too close to 0 for a ratio
			}
			if k.beside == "ipvsd" {
				r.bar = "≤ 0.8 %"
				r.pass = 100*share[k.beside] <= 0.8
			}
			b.report.row(r)
		}
	}
}
