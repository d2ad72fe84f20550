package sync

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestStickyAfterDrain: clients that a drain has moved keep their new server over a failover, and explain names it.
// Their older connections keep the invalid templates alive, whose form depends on the kernel.
func TestStickyAfterDrain(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, h := range c.Nodes {
		h.Web(":81", h.Name)
	}
	markPort(c, "iptables", 81, 5)
	markPort(c, "iptables", 7, 5)
	const sticky = "\nscheduler = \"rr\"\npersistence = \"30m\""
	c.StartServices(scenario.OnBothNodes("web", `address = "192.168.0.105:80"`+sticky) + scenario.OnBothNodes("mark", "fwmark = 5\nfamily = \"ipv4\""+sticky))
	active, standby := c.Directors[0], c.Directors[1]
	lab.Eventually(t, "the standby has all connections", standby.HasAllConnections)

	var clients []*lab.Host
	for i := range 4 {
		clients = append(clients, c.Net.Host(fmt.Sprint("user", i), fmt.Sprintf("192.168.0.%d/24", 20+i)))
	}
	allReach := func(when string, want *lab.Host) {
		t.Helper()
		for _, client := range clients {
			for _, port := range []uint16{80, 81} {
				if got, err := client.Get("http://"+scenario.Target(farm.VIP4, port)+"/", 3*time.Second); strings.TrimSpace(got) != want.Name {
					t.Errorf("%s, %s reaches %q on port %d, want %s; error: %v", when, client.Name, got, port, want.Name, err)
				}
			}
		}
	}
	const second = "192.168.0.102"
	active.WantExit(0, "drain", second)
	allReach("at first", c.Nodes[0])
	older := []*lab.Hold{clients[0].Hold("tcp", farm.VIP4+":7", time.Second), clients[1].Hold("tcp", farm.VIP4+":7", time.Second)}
	active.WantExit(0, "enable", second)
	active.WantExit(0, "drain", scenario.Web1, "--move-sessions")
	allReach("during the drain", c.Nodes[1])
	active.WantExit(0, "enable", scenario.Web1)
	time.Sleep(30 * time.Second) // the kernel reports the older connections every 10 s

	for _, client := range clients {
		out := active.WantExit(0, "explain", "--json", client.Addr("4").String())
		if strings.Count(out, `"next": "`+second) != 2 {
			t.Errorf("explain doesn't name %s for both services:\n%s", second, out)
		}
	}
	if list := scenario.ConnectionsOf(t, standby.Host); strings.Count(list, "\nIP ") > 2*len(clients) {
		t.Errorf("the standby has more than a valid and an invalid template of the mark for each client:\n%s", list)
	}
	active.WantExit(0, "failover", "--lossless", "--to", standby.Name)
	allReach("after the failover", c.Nodes[1])
	scenario.NoneBroken(t, "older connections", older)
}
