package sync

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestYoungConnections kills the machine of the active director under 100
// connections that have just begun, so that the standby has not received all of
// them. With the scheduler mh, the standby finds the real server of each by the
// client's address and port, and none breaks. With wlc some break.
func TestYoungConnections(t *testing.T) {
	const connections = 100
	for name, scheduler := range map[string]string{
		"mh":  "scheduler = \"mh\"\nscheduler_flags = [\"mh-port\", \"mh-fallback\"]",
		"wlc": `scheduler = "wlc"`,
	} {
		t.Run(name, func(t *testing.T) {
			c := farm.NewCluster(t, 2)
			c.StartWith(func(i int) string {
				file := strings.ReplaceAll(c.File(i, farm.Witnessed), `scheduler = "rr"`, scheduler)
				return file + "[[virtual.real]]\n" + farm.Real2 + "\n"
			})
			var held []*lab.Hold
			start := time.Now()
			for range connections {
				held = append(held, c.Client.Hold("tcp", "192.168.0.105:7"))
			}
			age := time.Since(start)
			c.Directors[0].PowerOff()
			lab.Within(t, time.Second, "loadb2 holds the address", c.Directors[1].HoldsVIP)
			time.Sleep(5 * time.Second)

			broken, servers := 0, map[string]int{}
			var first error
			for _, h := range held {
				r := h.Stop()
				servers[r.Server]++
				if r.Broken != nil {
					broken++
					first = r.Broken
				}
			}
			t.Logf("%s: %d of %d connections broke that were up to %v old: %v; real servers: %v", name, broken, connections, age, first, servers)
			if name == "mh" && broken > 0 {
				t.Errorf("%d connections broke: %v", broken, first)
			}

			// The clients of a real server that is down go to the other one.
			c.Nodes[0].Cut()
			lab.Eventually(t, "web1 is down", func() bool {
				return farm.FindReal(c.Directors[1].Status(), "web", "192.168.0.101:80").State == status.StateDown
			})
			load := c.Client.Load("http://192.168.0.105/")
			time.Sleep(time.Second)
			scenario.NoneFailed(t, load.Stop())
		})
	}
}
