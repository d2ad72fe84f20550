package deaths

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// startWithFullBudget returns a second after a check of web1, with traffic. The watch has two SYNs for each server.
func startWithFullBudget(f scenario.LimitedFarm, method string, fall int) *lab.Load {
	keys := fmt.Sprintf("scheduler = \"rr\"\nforward = %q\ncheck = { type = \"connect\", fall = %d }", method, fall)
	f.StartReady(scenario.PairFile(keys, false))
	time.Sleep(32 * time.Second)
	checks := func() int { return scenario.RulePackets(f.T, f.Nodes[0], "iptables", "limit-80", 1) }
	for before := checks(); checks() == before; {
		time.Sleep(500 * time.Millisecond)
	}
	load := f.Client.Load("http://" + farm.VIP4)
	time.Sleep(time.Second)
	return load
}

func TestShortRestartOfServer(t *testing.T) {
	for _, method := range []string{"dr", "nat"} {
		t.Run(method, func(t *testing.T) {
			f := scenario.NewLimitedFarm(t, method)
			load := startWithFullBudget(f, method, 3)
			f.WebServers[0].Close()
			time.Sleep(900 * time.Millisecond)
			f.WebServers[0].Reopen()
			awaitServer(t, load, "web1", 1100*time.Millisecond)
			load.Stop()
			if !strings.Contains(f.Proc.Output(), scenario.Unresponsive) {
				t.Error("web1 was not suspended")
			}
			time.Sleep(31 * time.Second)
			f.NeverRejected("a restart")
		})
	}
}

// TestSlowRollingRestart has a first server whose last SYN comes before it is back.
func TestSlowRollingRestart(t *testing.T) {
	for _, method := range []string{"dr", "nat"} {
		t.Run(method, func(t *testing.T) {
			f := scenario.NewLimitedFarm(t, method)
			load := startWithFullBudget(f, method, 3)
			for _, web := range f.WebServers {
				web.Close()
				time.Sleep(2500 * time.Millisecond)
				web.Reopen()
				time.Sleep(500 * time.Millisecond)
			}
			r := load.Stop()
			t.Log(r)
			if got := len(r.Failed); got > 10 {
				t.Errorf("%d requests failed, want at most 5 for each server", got)
			}
			time.Sleep(31 * time.Second)
			f.NeverRejected("a rolling restart")
		})
	}
}

// TestRestartBesideDeadServer looks like a rolling restart, but the first server stays dead.
func TestRestartBesideDeadServer(t *testing.T) {
	for _, method := range []string{"dr", "nat"} {
		t.Run(method, func(t *testing.T) {
			f := scenario.NewLimitedFarm(t, method)
			load := startWithFullBudget(f, method, 3)
			f.WebServers[0].Close()
			time.Sleep(3 * time.Second)
			f.WebServers[1].Close()
			time.Sleep(500 * time.Millisecond)
			f.WebServers[1].Reopen()
			awaitServer(t, load, "web2", 500*time.Millisecond)
			time.Sleep(1500 * time.Millisecond)
			since := time.Now()
			time.Sleep(time.Second)
			t.Log(load.Stop())
			scenario.NoneFailed(t, load.Between(since, time.Now()))
		})
	}
}

// TestRollingRestartMeetsCheck has a first server that is down by its check, and has no SYN left, when the second one stops.
func TestRollingRestartMeetsCheck(t *testing.T) {
	for _, method := range []string{"dr", "nat"} {
		t.Run(method, func(t *testing.T) {
			f := scenario.NewLimitedFarm(t, method)
			load := startWithFullBudget(f, method, 1)
			f.WebServers[0].Close()
			f.AwaitState("web", scenario.Web1+":80", status.StateDown)
			f.WebServers[0].Reopen()
			f.WebServers[1].Close()
			time.Sleep(defaultInterval)
			if got := len(load.Stop().Failed); got > 10 {
				t.Errorf("%d requests failed, want at most 5 for each server", got)
			}
			f.NeverRejected("a rolling restart")
		})
	}
}
