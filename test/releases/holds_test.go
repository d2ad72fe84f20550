package releases

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/internal/farm"
)

func TestStoredHolds(t *testing.T) { withStored(t, "0.11", storeHolds, expectHolds) }

// TestHoldsOfThisTree opens what the next release will store.
func TestHoldsOfThisTree(t *testing.T) {
	c := newPair(t)
	storeHolds(c, thisTree)
	expectHolds(c, thisTree)
}

// TestHoldsWithRelease: the active director runs the previous release. It keeps a server out until the last hold has ended.
func TestHoldsWithRelease(t *testing.T) {
	c := newPair(t)
	active, standby := c.Directors[0], c.Directors[1]
	startActive(c, previous)
	start(standby, thisTree, witnessedTable(c, 1)+usualServers)
	as(active, "anna", "drain", "192.0.2.12")
	as(standby, "deploy", "drain", "192.0.2.12", "--keep", "1", "--wait")
	as(standby, "deploy", "enable", "192.0.2.12")
	time.Sleep(time.Minute) // the directors compare their records
	for _, d := range c.Directors {
		if got := farm.FindReal(d.Status(), "web", "192.0.2.12:80").State; got != status.StateDrained {
			t.Errorf("%s: got %s, want drained", d.Name, got)
		}
	}
	as(standby, "anna", "enable", "192.0.2.12")
	time.Sleep(3 * time.Second)
	expectReals(active, asInFile)
}

// as runs a command with a user's login, which is also its reason.
func as(d *farm.Director, user string, args ...string) {
	d.Host.Run(slices.Concat([]string{"env", "SUDO_USER=" + user}, d.Argv(args...), []string{"--reason", user})...)
}

// storeHolds lets several users take out the same servers.
func storeHolds(c *farm.Cluster, release string) {
	d := c.Directors[0]
	start(d, release, usualServers)
	as(d, "deploy", "drain", "192.0.2.11", "--keep", "1")
	as(d, "anna", "disable", "192.0.2.11:80")
	as(d, "anna", "disable", "192.0.2.12")
	as(d, "ben", "disable", "192.0.2.12")
	as(d, "ben", "enable", "192.0.2.12")
	d.StopWith(syscall.SIGTERM, stopLimit)
}

func expectHolds(c *farm.Cluster, release string) {
	d := c.Directors[0]
	want := map[string]string{
		"web 192.0.2.11:80": "weight 0, disable for anna",
		"web 192.0.2.12:80": "weight 0, disable for anna",
		"web 192.0.2.13:80": "weight 1",
	}
	if release == builds.Commit("0.11") { // its enable ends all holds
		want["web 192.0.2.12:80"] = "weight 1"
	}
	start(d, thisTree, usualServers)
	expectReals(d, want)

	as(d, "anna", "enable", "192.0.2.11", "192.0.2.12")
	want["web 192.0.2.11:80"], want["web 192.0.2.12:80"] = "weight 0, drain for deploy", "weight 1"
	expectReals(d, want)

	as(d, "deploy", "enable", "192.0.2.11")
	expectReals(d, asInFile)
}
