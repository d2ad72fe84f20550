package releases

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// groupTables are the two kinds of groups.
var groupTables = map[string]string{
	"one holder":    vipTable,
	"active-active": "[[group]]\nname = \"edge\"\nvips = [\"192.0.2.10\"]\nholders = \"all\"\n" + vipTable + "interface = \"lo\"\n",
}

var hashedServers = service("web", 80, `real = ["192.0.2.11"]
scheduler = "mh"
scheduler_flags = ["mh-port", "mh-fallback"]`)

// TestNoProblemBesidePreviousRelease: neither director finds fault with the other one's messages or file.
func TestNoProblemBesidePreviousRelease(t *testing.T) {
	for name, groups := range groupTables {
		t.Run(name, func(t *testing.T) {
			c := newPair(t)
			own, other := c.Directors[0], c.Directors[1]
			start(own, thisTree, witnessedTable(c, 0)+groups+hashedServers)
			start(other, previous, witnessedTable(c, 1)+groups+hashedServers)
			for _, d := range c.Directors {
				lab.Eventually(t, d.Name+" has no problem", func() bool { return len(d.Status().Problems) == 0 })
			}
		})
	}
}

// TestUpgradeWithoutVirtualService: the default profile of this file may differ between the releases.
func TestUpgradeWithoutVirtualService(t *testing.T) {
	for _, order := range [][]int{{1, 0}, {0, 1}} {
		t.Run(fmt.Sprint("lb", order[0]+1, " first"), func(t *testing.T) {
			c := newPair(t)
			active, standby := c.Directors[0], c.Directors[1]
			for i, d := range c.Directors {
				start(d, previous, witnessedTable(c, i)+vipTable)
				lab.Eventually(t, "lb1 has the VIP", active.HoldsVIP)
			}
			monitor := active.Host.Start("ip", "monitor", "address")
			for _, i := range order {
				c.Directors[i].StopWith(syscall.SIGUSR2, stopLimit)
				start(c.Directors[i], thisTree, witnessedTable(c, i)+vipTable)
				time.Sleep(5 * time.Second)
				if strings.Contains(monitor.Output(), "Deleted") || standby.HoldsVIP() {
					t.Fatalf("the upgrade of lb%d has moved the VIP:\n%s", i+1, monitor.Output())
				}
				for _, d := range c.Directors {
					if problems := d.Status().Problems; len(problems) > 0 {
						t.Errorf("%s after the upgrade of lb%d: %v", d.Name, i+1, problems)
					}
				}
			}
			if !strings.Contains(monitor.Output(), "192.0.2.10/32") {
				t.Errorf("the monitor has seen no renewal:\n%s", monitor.Output())
			}
		})
	}
}
