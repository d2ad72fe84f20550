package releases

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestRollingUpgradeWithSNAT takes the package's steps. The previous release doesn't copy translated sources, so the active
// director must restart in place. Its connections then survive a failover, although they are older than the upgrade.
func TestRollingUpgradeWithSNAT(t *testing.T) {
	c := newPair(t)
	one, two := c.Directors[0], c.Directors[1]
	pushes := lab.ServePushes(9, c.Net.Host("web", "192.0.2.20/24"))
	file := func(i int) string {
		return witnessedTable(c, i) + service("pushes", 9, "forward = \"nat\"\nsnat = \"192.0.2.10\"\nreal = [\"192.0.2.20\"]")
	}
	for i, d := range c.Directors {
		start(d, previous, file(i))
		lab.Eventually(t, "lb1 has the VIP", one.HoldsVIP)
	}
	for i := range 2 {
		pushes.Open("192.0.2.10:9", 20000, 4, c.Net.Host(fmt.Sprint("reader", i), fmt.Sprintf("192.0.2.4%d/24", i)))
	}
	upgrade := func(i int) {
		c.Directors[i].StopWith(syscall.SIGUSR2, stopLimit)
		start(c.Directors[i], thisTree, file(i))
		time.Sleep(5 * time.Second)
		scenario.AllContinue(t, fmt.Sprint("after the upgrade of lb", i+1), pushes)
	}

	upgrade(1)
	if problems := two.Status().Problems; len(problems) > 0 {
		t.Errorf("beside the previous release: %v", problems)
	}
	scenario.Says(t, two.Must("status"), "lb2 may lack connections with snat (lb1 runs an older release")
	scenario.Says(t, two.WantExit(1, "failover", "--lossless"), "snat")
	one.Binary = binaryOf(thisTree)
	scenario.Says(t, one.WantExit(1, "failover", "--lossless"), "snat")

	upgrade(0)
	time.Sleep(20 * time.Second) // no record of these connections is left to come
	one.Must("failover", "--lossless")
	scenario.AllContinue(t, "after the failover", pushes)
}
