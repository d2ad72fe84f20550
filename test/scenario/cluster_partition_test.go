package scenario

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestClusterPartition cuts two directors from each other, both ways and one way,
// while the client's side stays: nobody moves, and exactly one holds the address.
func TestClusterPartition(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	load := c.Client.Load("http://192.168.0.105/")
	for _, dir := range []string{"-s", "-d"} {
		c.Directors[1].Host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.111", "-p", "udp", "-j", "DROP")
		c.Directors[1].Host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.111", "-p", "tcp", "-j", "DROP")
		if dir == "-d" {
			c.Directors[0].Host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.112", "-p", "udp", "-j", "DROP")
			c.Directors[0].Host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.112", "-p", "tcp", "-j", "DROP")
		}
		time.Sleep(5 * time.Second)
		if !c.Directors[0].HoldsVIP() || c.Directors[1].HoldsVIP() {
			t.Errorf("after a cut between the directors: loadb1 holds %v, loadb2 holds %v", c.Directors[0].HoldsVIP(), c.Directors[1].HoldsVIP())
		}
		c.Directors[0].Host.Run("iptables", "-F")
		c.Directors[1].Host.Run("iptables", "-F")
		c.AwaitHolder("loadb1")
	}
	scenario.NoneFailed(t, load.Stop())
}
