package deaths

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// expectWeighted wants so many real servers to have weight all the time.
func expectWeighted(f *farm.Farm, want int, during time.Duration) {
	f.T.Helper()
	for began := time.Now(); time.Since(began) < during; time.Sleep(50 * time.Millisecond) {
		if got := strings.Count(farm.ReadTable(f.T, f.Host), " -w 1"); got != want {
			f.T.Fatalf("%d real servers have weight after %v, want %d", got, time.Since(began), want)
		}
	}
}

// TestPassingSilence has servers with `ufw limit`, and long connections that leave the watch only its last SYN.
func TestPassingSilence(t *testing.T) {
	f := scenario.NewLimitedFarm(t, "dr")
	f.StartReady(scenario.PairFile("scheduler = \"rr\"\ncheck = { fall = 3 }", false))
	first, second := f.Nodes[0], f.Nodes[1]
	silence := func(hosts ...*lab.Host) {
		time.Sleep(32 * time.Second)
		openSessions(f.Farm, 4, 300*time.Millisecond)
		load := f.Client.Load("http://"+farm.VIP4, lab.Every(50*time.Millisecond))
		time.Sleep(time.Second)
		for _, h := range hosts {
			h.LossIn(100)
		}
		time.Sleep(2 * time.Second)
		load.Stop()
	}

	for range 3 {
		silence(first)
		expectWeighted(f.Farm, 1, 100*time.Millisecond)
		first.LossIn(0)
		lab.Within(t, time.Second, "the server has its weight after a pause", func() bool { return scenario.AllServe(f.Farm) })
	}

	t.Log("all are silent, and come back one after the other")
	silence(first, second)
	first.LossIn(0)
	expectWeighted(f.Farm, 2, time.Second)
	second.LossIn(0)
	expectWeighted(f.Farm, 2, 11*time.Second)

	t.Log("all are silent, and one stays so")
	silence(first, second)
	first.LossIn(0)
	lab.Within(t, 2500*time.Millisecond, "the dead server has weight 0", func() bool { return !scenario.AllServe(f.Farm) })
	second.LossIn(0)

	t.Log("a machine reboots, and answers pings before its program listens")
	silence(first)
	f.WebServers[0].Close()
	first.LossIn(0)
	expectWeighted(f.Farm, 1, 11*time.Second)
	f.NeverRejected("at the end")
}

// TestDeathIsLeftToChecks has the virtual services in which weight 0 moves a client for good, or refuses it.
func TestDeathIsLeftToChecks(t *testing.T) {
	for _, keys := range []string{`scheduler = "dh"`, `scheduler = "sh"`} {
		t.Run(keys, func(t *testing.T) {
			f, _ := farm.NewDR(t, 2)
			f.StartReady(scenario.PairFile(keys, false))
			load := f.Client.Load("http://"+farm.VIP4, lab.Every(100*time.Millisecond))
			time.Sleep(time.Second)
			for _, h := range f.Nodes {
				if load.Report().Servers[h.Name].Count > 0 {
					h.Cut()
				}
			}
			expectWeighted(f, 2, 4*time.Second) // less than the timeout of the check
			lab.Within(t, defaultInterval+time.Second, "the check takes the server out", func() bool { return !scenario.AllServe(f) })
		})
	}
}
