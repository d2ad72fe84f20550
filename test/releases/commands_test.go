package releases

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// Between the upgrade of the package and the restart, the command and the daemon are of different releases.
func TestCommandOfOtherRelease(t *testing.T) {
	for daemon, command := range map[string]string{previous: thisTree, thisTree: previous} {
		t.Run("daemon "+daemon, func(t *testing.T) {
			d := newPair(t).Directors[0]
			start(d, daemon, usualServers)
			d.Binary = binaryOf(command)
			d.Must("drain", "192.0.2.12", "--virtual", "web", "--keep", "1", "--wait")
			if got := farm.FindReal(d.Status(), "web", "192.0.2.12:80").State; got != status.StateDrained {
				t.Errorf("got %s, want drained", got)
			}
			d.Must("enable", "192.0.2.12", "--wait")
			expectReals(d, asInFile)
		})
	}
}

// withJoiners has a non-joiner, a joiner and both direction marks.
const withJoiners = "می\u200cخواهم 👩\u200d💻 \u200fשדרוג\u200e 6"

// TestStoredReasonWithJoiners: the record and the journal of a release show the reason as it was typed.
func TestStoredReasonWithJoiners(t *testing.T) {
	write := func(c *farm.Cluster, release string) {
		start(c.Directors[0], release, usualServers)
		c.Directors[0].Must("drain", "192.0.2.12", "--reason", withJoiners, "--wait")
	}
	withStored(t, "0.14", write, func(c *farm.Cluster, _ string) {
		d := c.Directors[0]
		start(d, thisTree, usualServers)
		want := maps.Clone(asInFile)
		want["web 192.0.2.12:80"] = "weight 0, drain for " + withJoiners
		expectReals(d, want)

		d.Must("enable", "192.0.2.12")
		if story := d.Must("explain", "192.0.2.12"); !strings.Contains(story, withJoiners) {
			c.T.Errorf("the journal has lost the reason:\n%s", story)
		}
	})
}

// The active director runs the previous release, and gets the new reason from the standby.
func TestNewReasonWithRelease(t *testing.T) {
	c := newPair(t)
	standby := c.Directors[1]
	startActive(c, previous)
	start(standby, thisTree, witnessedTable(c, 1)+usualServers)
	standby.Must("drain", "192.0.2.12", "--reason", "kernel update", "--wait")
	standby.Must("drain", "192.0.2.12", "--reason", withJoiners, "--wait")
	time.Sleep(3 * time.Second)
	for _, d := range c.Directors {
		r := farm.FindReal(d.Status(), "web", "192.0.2.12:80")
		if got, want := r.State+" for "+r.Hold.Reason, "drained for "+withJoiners; got != want {
			t.Errorf("%s: got %q, want %q", d.Name, got, want)
		}
	}
}
