package checks

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestStoppedUDPPrograms uses the default check.
func TestStoppedUDPPrograms(t *testing.T) {
	const first, second = "192.168.0.101:53", "192.168.0.102:53"
	c := farm.NewCluster(t, 2)
	one, two := c.Nodes[0].Echo("udp", ":53", "web1"), c.Nodes[1].Echo("udp", ":53", "web2")
	c.StartServices("[[virtual]]\nname = 'dns'\naddress = '192.168.0.105:53'\nprotocol = 'udp'\nreal = ['192.168.0.101', '192.168.0.102']\n")
	active, standby := c.Directors[0], c.Directors[1]
	awaitDown := func(addr string) {
		t.Helper()
		lab.Within(t, time.Minute, addr+" is down", func() bool {
			time.Sleep(time.Second)
			return farm.FindReal(active.Status(), "dns", addr).Verdict == status.StateDown
		})
	}
	time.Sleep(25 * time.Second) // the ports are seen open

	active.Must("disable", first)
	one.Close()
	awaitDown(first)
	one.Reopen()
	active.Must("enable", first)
	lab.Within(t, 3*time.Second, "the enabled server is up before the next datagram", func() bool {
		return farm.FindReal(active.Status(), "dns", first).State == status.StateUp
	})

	one.Close()
	two.Close()
	awaitDown(first)
	awaitDown(second)
	standby.Stop()
	standby.LaunchReady() // now it only pings
	time.Sleep(time.Minute)
	if !active.HoldsVIP() {
		t.Error("the VIP has moved to a director that knows less")
	}
}
