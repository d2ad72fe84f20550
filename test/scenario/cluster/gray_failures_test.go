package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// newGrayPair returns a pair whose client keeps its ARP entries for hours, as a hardware router does. It is the witness, too.
func newGrayPair(t *testing.T) *farm.Cluster {
	c := farm.NewCluster(t, 2)
	c.Client.SetSysctl("net.ipv4.neigh.eth0.base_reachable_time_ms", "14400000")
	c.StartWith(func(i int) string {
		return c.Head(i, scenario.Relaxed) + scenario.OnBothNodes("web", `address = "192.168.0.105:80"`)
	})
	return c
}

func isServed(c *farm.Cluster) bool {
	_, err := c.Client.Get("http://192.168.0.105/", 250*time.Millisecond)
	return err == nil
}

// TestUplinkReturnsLast reboots the switch. The other director wins the election before the router can receive its announcements.
func TestUplinkReturnsLast(t *testing.T) {
	c := newGrayPair(t)
	one, two := c.Directors[0], c.Directors[1]
	scenario.MoveTo(c, two.Name)
	one.Must("failover", "--unpin")
	lab.Eventually(t, "clients are served", func() bool { return isServed(c) })

	c.Client.LossIn(100)
	one.Host.Cut()
	two.Host.Cut()
	time.Sleep(10 * time.Second)
	one.Host.Heal()
	time.Sleep(6 * time.Second) // so that it is ready first
	two.Host.Heal()
	time.Sleep(15 * time.Second)
	if !one.HoldsVIP() {
		t.Fatalf("%s has not taken over before the uplink", one.Name)
	}
	c.Client.LossIn(0)
	lab.Within(t, 3*time.Second, "clients are served after the uplink", func() bool { return isServed(c) })
}

// TestDeafDirectorRepeatsAnnouncement: it still has the VIP, and announces it once a minute.
func TestDeafDirectorRepeatsAnnouncement(t *testing.T) {
	c := newGrayPair(t)
	one, two := c.Directors[0], c.Directors[1]
	one.Host.LossIn(100)
	lab.Eventually(t, "the standby serves", func() bool { return two.HoldsVIP() && isServed(c) })
	time.Sleep(35 * time.Second)
	load := c.Client.Load("http://192.168.0.105/", lab.Every(500*time.Millisecond), lab.Deadline(3*time.Second))
	time.Sleep(35 * time.Second)
	scenario.NoneFailed(t, load.Stop())
	if !one.HoldsVIP() {
		t.Errorf("%s has dropped the VIP, so it announced nothing", one.Name)
	}
}

// TestStatusNamesPulledCable: the active director hands over through its other network.
func TestStatusNamesPulledCable(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for i, d := range c.Directors {
		d.Host.Attach("inner", "eth1", fmt.Sprintf("10.0.0.%d/24", i+2))
	}
	c.StartServices("[[vip]]\naddress = \"10.0.0.1\"\ninterface = \"eth1\"\n" + scenario.OnBothNodes("web", `address = "192.168.0.105:80"`))
	one, two := c.Directors[0], c.Directors[1]
	one.Host.Cut("eth1")
	c.AwaitHolder(two.Name)
	time.Sleep(5 * time.Second)
	out, _ := one.Try("status")
	scenario.Shows(t, out, "can't take over.*eth1.*carrier")
}
