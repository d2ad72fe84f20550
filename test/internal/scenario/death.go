package scenario

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	// Within these times from its first client, a real server gets no new connections.
	RefusedLimit = 200 * time.Millisecond
	SilentLimit  = 800 * time.Millisecond

	Unresponsive = `msg="real server accepts no connections"` // in the log

	// Rarely is a check that doesn't come again during a test, after its second run.
	Rarely = "check = { type = \"connect\", interval = \"1000h\" }\n"
)

// KillAndCut lets a real server die twice under load: its process, and its machine.
func KillAndCut(t *testing.T, f *farm.Farm, webs []*lab.Web, url string) {
	t.Helper()
	load := f.Client.Load(url, lab.Deadline(4*time.Second))
	time.Sleep(500 * time.Millisecond)
	victim := 0
	if load.Report().Servers["web1"].Count == 0 { // by a hash
		victim = 1
	}

	began := time.Now()
	webs[victim].Close()
	time.Sleep(600 * time.Millisecond)
	r := load.Between(began, time.Now())
	t.Logf("killed: %v", r)
	if n := len(r.Failed); n == 0 || r.Failed[n-1].Time.Sub(r.Failed[0].Time) > RefusedLimit || r.OK == 0 {
		t.Errorf("killed: want failures for at most %s: %v", RefusedLimit, r)
	}
	if shared := load.Between(began.Add(-time.Second), began).Servers; len(shared) == 2 && len(r.Failed) > 5 {
		t.Errorf("killed: want at most 5 failures: %v", r)
	}
	webs[victim].Reopen()
	lab.Within(t, time.Second, "the server has its weight again", func() bool { return AllServe(f) })

	began = time.Now()
	time.Sleep(300 * time.Millisecond)
	if load.Since(began.Add(100*time.Millisecond), f.Nodes[victim].Name) == 0 { // wlc still counts the refused connections
		victim = 1 - victim
	}
	began = time.Now()
	f.Nodes[victim].Cut()
	lab.Within(t, SilentLimit+40*time.Millisecond, "the server has weight 0", func() bool { return !AllServe(f) }) // 40 ms until its first client
	time.Sleep(1200 * time.Millisecond)
	load.Stop() // waits for the requests on the way
	r = load.Between(began, time.Now())
	t.Logf("cut: %v", r)
	if len(r.Failed) > 1 || r.Slowest > 1500*time.Millisecond {
		t.Errorf("cut: want at most 1 failure, and no request slower than 1.5 s: %v", r)
	}
	f.Nodes[victim].Heal()
	lab.Within(t, time.Second, "the server has its weight again", func() bool { return AllServe(f) })
}
