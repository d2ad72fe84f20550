package releases

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

var (
	usualServers = service("web", 80, `real = ["192.0.2.11", "192.0.2.12", "192.0.2.13"]`)
	otherServers = service("web", 80, `real = ["192.0.2.11", "192.0.2.14"]`) // it ends the commands of giveCommands

	asInFile  = map[string]string{"web 192.0.2.11:80": "weight 1", "web 192.0.2.12:80": "weight 1", "web 192.0.2.13:80": "weight 1"}
	commanded = map[string]string{
		"web 192.0.2.11:80": "weight 1",
		"web 192.0.2.12:80": "weight 0, drain for ",
		"web 192.0.2.14:80": "weight 1",
	}
)

// TestEndedCommandsWithRelease reinstalls the standby after commands have ended. One director runs a release.
func TestEndedCommandsWithRelease(t *testing.T) {
	for _, pair := range mixedPairs {
		t.Run(pair[0]+" is active beside "+pair[1], func(t *testing.T) {
			c := newPair(t)
			giveCommands(c, pair)
			endCommands(c, 1)
			expectReals(c.Directors[0], commanded)
			endCommands(c, 1, 0)
			c.Directors[1].StopWith(syscall.SIGTERM, stopLimit)
			reinstallStandby(c, pair[1])
			expectReals(c.Directors[1], asInFile)
		})
	}
}

// TestStoredEndedCommands: commands that have ended on both directors don't return on a standby that is reinstalled.
func TestStoredEndedCommands(t *testing.T) {
	write := func(c *farm.Cluster, release string) {
		giveCommands(c, [2]string{release, release})
		endCommands(c, 1, 0)
	}
	withStored(t, "0.7", write, func(c *farm.Cluster, _ string) {
		startActive(c, thisTree)
		reinstallStandby(c, thisTree)
		expectReals(c.Directors[0], asInFile)
		expectReals(c.Directors[1], asInFile)
	})
}

// TestStoredCommandsEndedOnStandby: commands that have ended only on the standby still hold on the active director.
func TestStoredCommandsEndedOnStandby(t *testing.T) {
	write := func(c *farm.Cluster, release string) {
		giveCommands(c, [2]string{release, release})
		endCommands(c, 1)
	}
	withStored(t, "0.7", write, func(c *farm.Cluster, _ string) {
		startActive(c, thisTree)
		start(c.Directors[1], thisTree, witnessedTable(c, 1)+usualServers)
		expectReals(c.Directors[0], commanded)
	})
}

func startActive(c *farm.Cluster, release string) {
	start(c.Directors[0], release, witnessedTable(c, 0)+usualServers)
	lab.Eventually(c.T, "lb1 has the VIP", c.Directors[0].HoldsVIP)
}

func giveCommands(c *farm.Cluster, releases [2]string) {
	startActive(c, releases[0])
	start(c.Directors[1], releases[1], witnessedTable(c, 1)+usualServers)
	active := c.Directors[0]
	active.Must("drain", "192.0.2.12")
	active.Must("real", "remove", "web", "192.0.2.13")
	active.Must("real", "add", "web", "192.0.2.14")
	time.Sleep(3 * time.Second)
}

// endCommands loads the other servers on these directors, and then the usual ones again.
func endCommands(c *farm.Cluster, directors ...int) {
	for _, servers := range []string{otherServers, usualServers} {
		for _, i := range directors {
			c.Directors[i].Reload(noHTTP + witnessedTable(c, i) + servers)
			time.Sleep(3 * time.Second)
		}
	}
}

func reinstallStandby(c *farm.Cluster, release string) {
	standby := c.Directors[1]
	if err := os.RemoveAll(standby.StateDir()); err != nil {
		c.T.Fatal(err)
	}
	start(standby, release, witnessedTable(c, 1)+usualServers)
}

func expectReals(d *farm.Director, want map[string]string) {
	d.T.Helper()
	if diff := cmp.Diff(want, reals(d)); diff != "" {
		d.T.Fatalf("%s (-want +got):\n%s", d.Name, diff)
	}
}
