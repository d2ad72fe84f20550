package sync

import (
	"fmt"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestStickyOnNewStandby has a standby that gets the connection table before its first checks have added the real servers.
// The kernel discards a sticky session that it couldn't bind to its real server.
func TestStickyOnNewStandby(t *testing.T) {
	const services = `
[[virtual]]
address = "192.168.0.105:80"
scheduler = "rr"
persistence = "30m"
quiescent = false
real = ["192.168.0.101", "192.168.0.102"]
  [virtual.check]
  type = "external"
  command = ["/bin/sh", "-c", "sleep 0.5"]
`
	c := farm.NewCluster(t, 2)
	active, standby := c.Directors[0], c.Directors[1]
	active.StartReady(c.Head(0, farm.Witnessed) + services)
	lab.Eventually(t, "the first director has the VIP", active.HoldsVIP)
	ask := func(client *lab.Host) string {
		server, err := client.Get("http://"+farm.VIP4+"/", 3*time.Second)
		if err != nil {
			t.Fatalf("%s: %v", client.Name, err)
		}
		return server
	}
	clients := map[string][]*lab.Host{}
	for i := range 4 {
		client := c.Net.Host(fmt.Sprint("user", i), fmt.Sprintf("192.168.0.%d/24", 20+i))
		server := ask(client)
		clients[server] = append(clients[server], client)
	}

	standby.StartReady(c.Head(1, farm.Witnessed) + services)
	lab.Eventually(t, "the standby has all connections", standby.HasAllConnections)
	active.PowerOff()
	lab.Eventually(t, "the standby has the VIP", standby.HoldsVIP)
	for want, hosts := range clients { // round robin would separate the two clients of a server
		for _, client := range hosts {
			if got := ask(client); got != want {
				t.Errorf("%s has moved from %s to %s", client.Name, want, got)
			}
		}
	}
}
