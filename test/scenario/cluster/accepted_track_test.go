package cluster

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestAcceptedTrackOverRestart moves the VIP to a director whose slow track fails. The VIP stays there over a restart.
// If the track has recovered meanwhile, its next failure is a new one.
func TestAcceptedTrackOverRestart(t *testing.T) {
	c := farm.NewCluster(t, 2)
	tr := scenario.NewTrial(c)
	one, two := c.Directors[0], c.Directors[1]
	trackExits := func(status int) {
		farm.WriteFile(t, scenario.WatchedFile(two), fmt.Sprintf("sleep 1; exit %d\n", status), 0o644)
	}
	const track = "\n[[cluster.track]]\ncommand = [\"/bin/sh\", %q]\ninterval = \"2s\"\ntimeout = \"2s\"\n"
	file := c.File(1, farm.Witnessed+fmt.Sprintf(track, scenario.WatchedFile(two)))
	restartWith := func(status int) {
		two.StopWith(syscall.SIGUSR2, 10*time.Second)
		trackExits(status)
		two.Start(file)
	}
	trackExits(1)
	one.Start(c.File(0, farm.Witnessed))
	two.Start(file)
	priority(tr, "loadb2", 1)
	c.AwaitHolder("loadb1")
	one.WantExit(0, "failover", "--force")

	restartWith(1)
	time.Sleep(20 * time.Second)
	if !two.HoldsVIP() {
		t.Fatal("the accepted fault has moved the VIP")
	}

	restartWith(0)
	time.Sleep(3 * time.Second)
	if !two.HoldsVIP() {
		t.Fatal("the restart has moved the VIP")
	}
	trackExits(1)
	time.Sleep(20 * time.Second)
	if !one.HoldsVIP() {
		t.Error("the new fault has not moved the VIP")
	}
}
