package failover

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestPlannedFailoverWithDeadServer moves the VIP while a web server is down. No request fails, and that server gets
// clients only when it is back.
func TestPlannedFailoverWithDeadServer(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	active, standby := c.Directors[0], c.Directors[1]
	alive, dead := c.Webs[0], c.Webs[1]
	awaitState := func(state string) {
		t.Helper()
		for _, d := range c.Directors {
			d.AwaitState("web", c.Node(1, false), state)
		}
	}
	awaitState(status.StateUp)

	// The server hangs but still listens, so it counts each client that reaches it.
	dead.Hang("/")
	dead.Hang(farm.TestPage)
	awaitState(status.StateDown)

	load := c.Client.Load("http://" + farm.VIP4 + "/")
	lab.Eventually(t, "the active director serves clients", func() bool { return load.Report().OK >= 10 })
	active.Must("failover")
	c.AwaitHolder(standby.Name)
	moved := time.Now()
	lab.Eventually(t, "the former standby serves clients", func() bool { return load.Since(moved, alive.Name) >= 50 })
	if got := dead.Count("/"); got != 0 {
		t.Errorf("%s got %d requests while it was down, want 0", dead.Name, got)
	}

	back := time.Now()
	dead.Page("/", 200, dead.Name)
	dead.Page(farm.TestPage, 200, farm.TestBody)
	awaitState(status.StateUp)
	lab.Eventually(t, dead.Name+" gets clients again", func() bool { return load.Since(back, dead.Name) > 0 })

	if report := load.Stop(); len(report.Failed) != 0 {
		t.Errorf("requests failed, want none: %v", report)
	}
}
