package cluster

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestClockSetAfterStart: the directors start before the time service has corrected their clock.
func TestClockSetAfterStart(t *testing.T) {
	if os.Getenv("IPVSD_LAB_INSIDE") != "uml" {
		t.Fatal("this scenario sets the clock, so it needs a kernel of its own: IPVSD_LAB_WAY=uml")
	}
	f, webs := farm.NewDR(t, 2)
	c := farm.ClusterOf(f, 2)
	c.StartServices(scenario.PairFile("scheduler = \"rr\"\n"+scenario.Rarely, false)) // no check may find the dead server first
	active, standby := c.Directors[0], c.Directors[1]
	stepClock(t, 2*time.Hour)
	defer stepClock(t, -2*time.Hour)

	wantRecent := func(what string, got time.Time) {
		t.Helper()
		if age := time.Since(got); age < 0 || age > time.Minute {
			t.Errorf("%s was %v ago, want less than a minute", what, age)
		}
	}
	active.PowerOff()
	lab.Eventually(t, "the standby reports the failover", func() bool { return standby.Group("default").Last != nil })
	group := standby.Group("default")
	wantRecent("the change of state", group.Since)
	wantRecent("the failover", group.Last.At)

	load := c.Client.Load("http://" + farm.VIP4 + "/")
	defer load.Stop()
	time.Sleep(40 * time.Second) // until the passive check has its test connections
	if got := standby.Group("default").Since; !got.Equal(group.Since) {
		t.Errorf("the state has lasted since %v, want still %v", got, group.Since)
	}
	webs[0].Close()
	var suspended time.Time
	lab.Eventually(t, "the journal has the suspension", func() bool {
		for line := range strings.Lines(farm.ReadFile(t, standby.StateDir()+"/journal.jsonl")) {
			var e event.Event
			if json.Unmarshal([]byte(line), &e) == nil && e.After == "unresponsive" {
				suspended = e.Time
			}
		}
		return !suspended.IsZero()
	})
	wantRecent("the suspension", suspended)
}
