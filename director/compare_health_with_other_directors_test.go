package director_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/member"
)

// TestCompareDirectors has a second director with the same address. What only one of
// them sees changes the weights later.
func TestCompareDirectors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := webConfig(true)
		cfg.Cluster = &config.Cluster{Name: "lb1"}
		cfg.Virtuals[0].HeldByAll, cfg.Virtuals[0].Service.Scheduler, cfg.Virtuals[0].Fallback = true, "mh", nil
		cfg.Virtuals[0].Reals[0].Check.Interval = 12 * time.Second
		cluster := &fakeCluster{}
		b := runBench(t, ipvstest.New(), cfg, func(o *director.Options) { o.Cluster = cluster })
		b.bothUp()
		time.Sleep(5 * time.Second)
		lb2 := func(up string, otherTables uint64) {
			s := cluster.last()
			s.UpReals = up
			s.HashTables += otherTables
			cluster.mu.Lock()
			defer cluster.mu.Unlock()
			cluster.others = []member.PeerSummary{{Name: "lb2", HealthSummary: s}}
		}
		const both, second = "\x03", "\x02"
		lb2(both, 0)
		in, out := map[string]uint32{real1: 3, real2: 5}, map[string]uint32{real1: 0, real2: 5}

		b.happens("down only here", func() {
			b.checks.say(pair(web1), checker.Down, "timed out")
			time.Sleep(11 * time.Second)
			b.want("at first", in)
			if r := b.state(real1); !slices.Equal(r.UpOn, []string{"lb2"}) || r.WeightUntil == nil {
				t.Errorf("at first: %+v", r)
			}
			time.Sleep(2 * time.Second)
			b.want("after 12 s", out)
			if r := b.state(real1); !slices.Equal(r.UpOn, []string{"lb2"}) || r.WeightUntil != nil {
				t.Errorf("after 12 s: %+v", r)
			}
		}, "verdict: 192.168.0.101:80 of web is down: timed out.",
			"weight: 192.168.0.101:80 of web is down only here: up on lb2, so the path from this director is at fault; weight 3 to 0.",
			"  -e -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 0")

		b.checks.say(pair(web1), checker.Up, "ok")
		b.want("up again", in)
		b.checks.say(pair(web1), checker.Down, "timed out")
		b.want("down here first", in)
		lb2(second, 0)
		time.Sleep(time.Second)
		b.want("down on both", out)
		if r := b.state(real1); r.UpOn != nil {
			t.Errorf("down on both: %+v", r)
		}

		b.happens("other hash tables", func() {
			lb2(second, 1)
			time.Sleep(5 * time.Second)
			lb2(second, 0)
			time.Sleep(5 * time.Second)
			lb2(second, 1)
			time.Sleep(15 * time.Second)
			lb2(second, 0)
			time.Sleep(5 * time.Second)
		}, "member: the hash tables of lb2 differ from those here: a connection may get a different real server there.",
			"member: all directors have the same hash tables again.")
		if err := b.d.Hung(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// TestOtherRealServers has a second director whose source lists other real servers.
func TestOtherRealServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := webConfig(true)
		cfg.Cluster, cfg.Virtuals[0].Discover = &config.Cluster{Name: "lb1"}, &config.Discover{File: "/run/ipvsd/web.json"}
		cluster := &fakeCluster{}
		b := runBench(t, ipvstest.New(), cfg, func(o *director.Options) { o.Cluster = cluster })
		b.bothUp()
		time.Sleep(5 * time.Second)
		for _, other := range []uint64{1, 0} {
			s := cluster.last()
			s.ConfigHash += other
			cluster.mu.Lock()
			cluster.others = []member.PeerSummary{{Name: "lb2", HealthSummary: s}}
			cluster.mu.Unlock()
			text := "all directors have the same discovered real servers again"
			if other > 0 {
				b.happens("at first", func() { time.Sleep(2 * time.Minute) })
				text = "the discovered real servers of lb2 differ from those here: their sources return different lists"
			}
			b.happens("later", func() { time.Sleep(2 * time.Minute) }, "member: "+text+".")
		}
	})
}
