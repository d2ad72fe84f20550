package releases

import (
	"encoding/json"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestStoredHeldKeys: the active director holds the keys of its records until the standby, which missed an enable, is back.
func TestStoredHeldKeys(t *testing.T) {
	write := func(c *farm.Cluster, release string) {
		giveCommands(c, [2]string{release, release})
		c.Directors[1].StopWith(syscall.SIGTERM, stopLimit)
		time.Sleep(time.Minute) // until the next exchange misses it
		c.Directors[0].Must("enable", "192.0.2.12")
	}
	withStored(t, "0.10", write, func(c *farm.Cluster, _ string) {
		active, standby := c.Directors[0], c.Directors[1]
		want := heldKeys(active)
		if len(want) == 0 {
			c.T.Fatal("the release has held no keys")
		}
		start(active, thisTree, witnessedTable(c, 0)+usualServers)
		active.Must("enable", "192.0.2.11") // it writes the file again
		if diff := cmp.Diff(want, heldKeys(active)); diff != "" {
			c.T.Errorf("held keys (-want +got):\n%s", diff)
		}
		start(standby, thisTree, witnessedTable(c, 1)+usualServers)
		lab.Eventually(c.T, "the keys are released", func() bool { return len(heldKeys(active)) == 0 })
		expectReals(standby, map[string]string{
			"web 192.0.2.11:80": "weight 1", "web 192.0.2.12:80": "weight 1", "web 192.0.2.14:80": "weight 1",
		})
	})
}

func heldKeys(d *farm.Director) []any {
	var file struct{ Held []any }
	if err := json.Unmarshal([]byte(farm.ReadFile(d.T, filepath.Join(d.StateDir(), "intents.json"))), &file); err != nil {
		d.T.Fatal(err)
	}
	return file.Held
}
