package sync

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// A drain keeps its sessions over a failover, and --move-sessions reaches the other director and outlasts a restart.
func TestStickyDrainInPair(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(scenario.OnBothNodes("web", "address = \"192.168.0.105:80\"\nscheduler = \"rr\"\npersistence = \"30m\""))
	first, second := c.Directors[0], c.Directors[1]
	lab.Eventually(t, "the standby has all connections", second.HasAllConnections)
	users := scenario.NewStickyUsers(c.Network, 4)
	users.Settle()

	first.WantExit(0, "drain", scenario.Web1)
	users.Browse(5 * time.Second)
	first.WantExit(0, "failover", "--lossless", "--to", second.Name)
	users.Browse(5 * time.Second)
	users.WantLeft("after the failover")

	first.WantExit(0, "drain", scenario.Web1, "--move-sessions")
	first.Stop()
	second.Stop()
	second.LaunchReady()
	lab.Within(t, time.Minute, "the second director serves", second.HoldsVIP)
	if r := farm.FindReal(second.Status(), "web", scenario.Web1+":80"); r.Hold == nil || !r.Hold.MoveSessions {
		t.Errorf("after a restart, the other director has %+v, want a drain with --move-sessions", r.Hold)
	}
	users.WantLeft("with --move-sessions", "web1")
}
