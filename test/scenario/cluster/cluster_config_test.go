package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	ipvsdcluster "github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestClusterFiles gives the directors files that don't fit together, and new
// ones at bad times.
func TestClusterFiles(t *testing.T) {
	c := farm.NewCluster(t, 3)
	three := c.Directors[2]
	c.Directors = c.Directors[:2]
	tr := scenario.NewTrial(c)
	c.StartAll(scenario.Relaxed)
	tr.TutorialTraffic()
	differ(tr)
	tr.Table = scenario.TutorialTable
	strangers(tr, three)
	tr.End()
}

// differ has files that differ: everybody says so, and nobody acts on it. Then
// files change while an address moves.
func differ(tr *scenario.Trial) {
	one, two := tr.Directors[0], tr.Directors[1]
	file := func(i int, ports ...string) string {
		s := tr.File(i, scenario.Relaxed)
		for _, p := range ports {
			s += "\n[[virtual]]\nname = \"more" + p + "\"\naddress = \"192.168.0.105:" + p + "\"\nscheduler = \"rr\"\n[[virtual.real]]\naddress = \"192.168.0.101\"\n[virtual.check]\ntype = \"off\"\n"
		}
		return s
	}
	line := func(p string) string { return "-A -t 192.168.0.105:" + p + " -s rr" }

	tr.Steady("one has another virtual service", func() {
		two.Reload(file(1, "81"))
		for l, other := range map[*farm.Director]string{one: "loadb2", two: "loadb1"} {
			skew(tr, l, other, true)
		}
		time.Sleep(3 * time.Second)
	})
	tr.Steady("both have it", func() {
		one.Reload(file(0, "81"))
		for l, other := range map[*farm.Director]string{one: "loadb2", two: "loadb1"} {
			skew(tr, l, other, false)
		}
	})
	tr.Table = append(slices.Clone(tr.Table), line("81"))
	tr.Whole("both have it", "loadb1")

	// A reload on the one that takes, while it takes: planned …
	moved := make(chan struct{})
	go func() {
		defer close(moved)
		_, _ = one.Try("failover", "--to", "loadb2")
	}()
	two.HangUp(file(1, "81", "82"))
	<-moved
	one.Reload(file(0, "81", "82"))
	tr.Table = append(tr.Table, line("82"))
	tr.Whole("reload during a planned move", "loadb2", planned...)

	// … and not.
	two.PowerOff()
	time.Sleep(300 * time.Millisecond)
	one.HangUp(file(0, "81", "82", "83"))
	tr.AwaitMove("loadb1")
	two.Host.Heal()
	tr.Table = append(tr.Table, line("83"))
	tr.Whole("reload while the other is dead", "loadb1", core.HolderDead)
	two.Start(file(1, "81", "82", "83"))
	tr.Whole("the other is back", "loadb1", core.HolderDead)
}

// skew waits until a director says of another whether its file differs.
func skew(tr *scenario.Trial, l *farm.Director, other string, want bool) {
	tr.T.Helper()
	tr.Await(l.Name+" says whether "+other+"'s file differs", func() bool {
		s := l.Status()
		if s.Cluster == nil {
			return false
		}
		said := slices.Contains(s.Cluster.Notes, other+" has a different configuration")
		for _, m := range s.Cluster.Members {
			if m.Name == other && m.Skew != want {
				return false
			}
		}
		return said == want
	})
}

// strangers lets directors come that don't fit: one with another key, one with
// a name that is taken, and at last one more that does. The active one serves
// on, and everybody is told what to mend.
func strangers(tr *scenario.Trial, three *farm.Director) {
	t, c := tr.T, tr.Cluster
	one, two := tr.Directors[0], tr.Directors[1]
	all := append(slices.Clone(tr.Directors), three)

	// Another key: the two don't understand each other, and the wire says that
	// the address is held.
	other := farm.NewKey(t, two.Host)
	two.Stop()
	serves(tr, "another key", func() {
		two.Start(strings.ReplaceAll(c.File(1, scenario.Relaxed), c.Key, other))
		told(tr, two, "the director at 192.168.0.111:7946 uses a different cluster key: give both the same [cluster] key_file")
		told(tr, one, "the director at 192.168.0.112:7946 uses a different cluster key: give both the same [cluster] key_file")
		time.Sleep(3 * time.Second)
	})
	tr.Logged(two, "cluster problem", "uses a different cluster key")
	two.HangUp(c.File(1, scenario.Relaxed))
	tr.Whole("the right key again", "loadb1")

	// A name that is taken: the newcomer is told, the two go on.
	c.Directors = all
	file := c.File(2, scenario.Relaxed)
	c.Directors = all[:2]
	serves(tr, "a second loadb2", func() {
		three.Start(strings.Replace(file, `name = "loadb3"`, `name = "loadb2"`, 1))
		told(tr, three, "another director named loadb2 is at 192.168.0.112:7946: set a different [cluster] name on one of them")
		time.Sleep(3 * time.Second)
		if three.HoldsVIP() {
			t.Error("the second loadb2 has the address")
		}
	})
	three.Stop()
	tr.Whole("the second loadb2 is gone", "loadb1")

	// A third director with a name of its own. The running ones learn of it by
	// a reload, and dial it.
	c.Directors = all
	serves(tr, "a third director", func() {
		three.Start(c.File(2, `profile = "relaxed"`))
		for i, l := range all[:2] {
			l.Reload(c.File(i, `profile = "relaxed"`))
		}
		tr.Await("all know it", func() bool {
			return !slices.ContainsFunc(all, func(l *farm.Director) bool {
				s := l.Status()
				return s.Cluster == nil || len(s.Cluster.Members) != 3 || len(s.Cluster.Problems) > 0 ||
					slices.ContainsFunc(s.Cluster.Members, func(m ipvsdcluster.Member) bool { return m.State != "alive" })
			})
		})
	})
	tr.Whole("three directors", "loadb1")
	if len(one.Status().Cluster.Members) != 3 {
		t.Errorf("members: %+v", one.Status().Cluster.Members)
	}
	arrange(tr, "failover to the third one", map[string]string{"default": "loadb3"})
	tr.Whole("failover to the third one", "loadb3", planned...)
}

// told waits until a director's status tells of a problem.
func told(tr *scenario.Trial, l *farm.Director, problem string) {
	tr.T.Helper()
	tr.Await(l.Name+" says: "+problem, func() bool {
		s := l.Status()
		return s.Cluster != nil && slices.ContainsFunc(s.Cluster.Problems, func(p string) bool { return strings.Contains(p, problem) })
	})
}

// serves is steady for the first director alone: it keeps the address while
// others come and go.
func serves(tr *scenario.Trial, what string, f func()) {
	tr.T.Helper()
	all := tr.Directors
	one := all[0].Group("default").Term
	f()
	if g := all[0].Group("default"); g.Term != one || g.Holder != "loadb1" {
		tr.T.Errorf("%s: loadb1 says that %s holds the address with term %d, before %d", what, g.Holder, g.Term, one)
	}
	for _, l := range all[1:] {
		if l.HoldsVIP() {
			tr.T.Errorf("%s: %s has the address", what, l.Name)
		}
	}
	tr.Served(what)
}
