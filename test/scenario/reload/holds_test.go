package reload

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestUpdateSparesHold runs a rolling update on the standby. An operator with the same login has disabled the server.
func TestUpdateSparesHold(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(scenario.PairFile(`scheduler = "rr"`, false))
	active, standby := c.Directors[0], c.Directors[1]
	active.Must("disable", scenario.Web1, "--reason", "disk swap")
	load := c.Client.Load("http://"+farm.VIP4+"/", lab.Every(200*time.Millisecond))

	scenario.Says(t, standby.WantExit(1, "drain", scenario.Web1, "--wait"), "is disabled, not drained")
	standby.Must("drain", scenario.Web1, "--keep", "1", "--wait", "--reason", "build 88")
	scenario.Says(t, active.Must("status"), "with 2 holds", " ago: disable by", " ago: drain by")
	scenario.Says(t, active.Must("explain", scenario.Web1), "each of these 2 holds", "): disable by", "): drain by")
	scenario.Says(t, standby.WantExit(1, "enable", scenario.Web1, "--wait"), "is still held", "disk swap")
	time.Sleep(3 * time.Second)
	if got := load.Report().Servers["web1"].Count; got > 0 {
		t.Errorf("the server under repair got %d requests, want none", got)
	}

	active.Must("enable", scenario.Web1, "--wait")
	lab.Eventually(t, "web1 serves", func() bool { return load.Report().Servers["web1"].Count > 0 })
	scenario.NoneFailed(t, load.Stop())
}
