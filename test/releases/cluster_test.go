package releases

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// newPair builds a client and the directors lb1 and lb2.
func newPair(t *testing.T) *farm.Cluster {
	n := &farm.Network{T: t, Net: lab.New(t)}
	n.Client = n.Net.Host("client", "192.0.2.254/24")
	c := &farm.Cluster{Network: n, Key: farm.NewKey(t, n.Client)}
	for i := range 2 {
		d := c.Add(n.Net.Host(fmt.Sprint("lb", i+1), fmt.Sprintf("192.0.2.%d/24", i+1)))
		d.VIP = "192.0.2.10/32"
	}
	return c
}

// witnessedTable returns the table [cluster] of director i, with the client as the witness.
func witnessedTable(c *farm.Cluster, i int) string {
	join := []string{"192.0.2.1:7946", "192.0.2.2:7946"}
	keys := fmt.Sprintf("listen = %q\ninterface = \"eth0\"\nwitnesses = [\"192.0.2.254\"]\n", join[i])
	return farm.ClusterTable(c.Directors[i].Name, c.Key, join...) + keys
}

const vipTable = "[[vip]]\naddress = \"192.0.2.10\"\n"

// waits returns why the director doesn't take over. It starts no process, which would compete with the directors for the
// lab's one processor: after three late confirmations a standby assumes packet loss, and takes 2 s for a takeover.
func waits(d *farm.Director) string {
	st := d.Status()
	if st.Cluster == nil {
		return ""
	}
	return st.Cluster.Groups[0].Waits
}

// mixedPairs has this tree beside the previous release, in both orders.
var mixedPairs = [][2]string{{previous, thisTree}, {thisTree, previous}}

// TestReadinessWithRelease: the active director loses the cluster's messages and its witness, and yields to the standby.
func TestReadinessWithRelease(t *testing.T) {
	for _, pair := range mixedPairs {
		t.Run(pair[0]+" is active beside "+pair[1], func(t *testing.T) {
			c := newPair(t)
			c.Client.AddAddr("eth0", "198.51.100.1/32")
			active, standby := c.Directors[0], c.Directors[1]
			for i, d := range c.Directors {
				d.Host.Route("default", "192.0.2.254")
				start(d, pair[i], strings.Replace(witnessedTable(c, i), "192.0.2.254", "198.51.100.1", 1)+vipTable)
				lab.Eventually(t, "lb1 has the VIP", active.HoldsVIP)
			}
			active.Host.Run("iptables", "-I", "INPUT", "-i", "eth0", "-j", "DROP")
			active.Host.Run("iptables", "-I", "OUTPUT", "-o", "eth0", "-j", "DROP")
			lab.Within(t, 15*time.Second, "only lb2 has the VIP", func() bool { return standby.HoldsVIP() && !active.HoldsVIP() })
		})
	}
}

// TestHolderFramesWithRelease has a cluster of this tree and the previous release. The standby
// accepts the confirmations of the active director while its messages are lost, and takes over when it dies.
func TestHolderFramesWithRelease(t *testing.T) {
	for _, pair := range mixedPairs {
		t.Run(pair[0]+" is active beside "+pair[1], func(t *testing.T) {
			c := newPair(t)
			active, standby := c.Directors[0], c.Directors[1]
			active.Host.Web(":80", active.Name)
			standby.Host.Web(":80", standby.Name)
			const standard = "profile = \"standard\"\n"
			start(active, pair[0], witnessedTable(c, 0)+standard+vipTable)
			lab.Eventually(t, "lb1 has the VIP", active.HoldsVIP)
			start(standby, pair[1], witnessedTable(c, 1)+standard+vipTable)

			active.Host.Run("iptables", "-I", "OUTPUT", "-d", "192.0.2.2", "-j", "DROP")
			time.Sleep(6 * time.Second)
			if why := waits(standby); standby.HoldsVIP() || !strings.Contains(why, "it confirms") {
				t.Fatalf("lb2 has the VIP: %v; it waits because: %s", standby.HoldsVIP(), why)
			}
			if got, err := c.Client.Get("http://192.0.2.10/", time.Second); !strings.Contains(got, "lb1") {
				t.Errorf("got %q, %v; want lb1", got, err)
			}
			active.PowerOff()
			lab.Within(t, time.Second, "lb2 has the VIP", standby.HoldsVIP)
			// A director has the address just before it announces it, so the first try can be lost.
			lab.Within(t, time.Second, "lb2 serves the VIP", func() bool {
				got, _ := c.Client.Get("http://192.0.2.10/", 200*time.Millisecond)
				return strings.Contains(got, "lb2")
			})
		})
	}
}
