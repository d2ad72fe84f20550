package releases

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestRollingUpgradeKeepsConnections goes from the previous release to this tree, with a planned failover in each direction
// between them. New connections begin all the time, and rest from then on.
func TestRollingUpgradeKeepsConnections(t *testing.T) {
	c := newPair(t)
	lbs := c.Directors
	for i := range 2 {
		h := c.Net.Host(fmt.Sprint("web", i), fmt.Sprintf("192.0.2.2%d/24", i))
		farm.SetUpNodeByHand(h, "192.0.2.10")
		h.QuietServer(":9")
	}
	quiet := service("quiet", 9, `real = [{ address = "192.0.2.20" }, { address = "192.0.2.21" }]`)
	for i, d := range lbs {
		start(d, previous, witnessedTable(c, i)+quiet)
		lab.Eventually(t, "lb1 has the VIP", lbs[0].HoldsVIP)
	}
	upgrade := func(i int) {
		lbs[i].StopWith(syscall.SIGUSR2, stopLimit)
		start(lbs[i], thisTree, witnessedTable(c, i)+quiet)
	}
	moveTo := func(i int) {
		if out := lbs[i].Must("failover", "--to", fmt.Sprint("lb", i+1)); strings.Contains(out, "warning") {
			t.Error(out)
		}
		time.Sleep(300 * time.Millisecond)
	}
	resting := c.Client.RestSteadily(func() {
		upgrade(1)
		moveTo(1)
		moveTo(0)
		moveTo(1)
		upgrade(0)
		moveTo(0)
	}, "192.0.2.10:9")
	if broken, all := resting.Broken(); broken > 0 || all < 500 {
		t.Errorf("%d of %d connections broke", broken, all)
	}
	for _, d := range lbs {
		if list := d.Host.Run("ss", "-uan"); strings.Contains(list, ":8848") {
			t.Errorf("%s still has the multicast port:\n%s", d.Name, list)
		}
	}
}

// TestLosslessBeforeTheRestart runs this tree's command against the previous release's daemon, as the package does.
func TestLosslessBeforeTheRestart(t *testing.T) {
	c := newPair(t)
	one, two := c.Directors[0], c.Directors[1]
	web := c.Net.Host("web", "192.0.2.20/24")
	farm.SetUpNodeByHand(web, "192.0.2.10")
	web.QuietServer(":9")
	quiet := service("quiet", 9, `real = [{ address = "192.0.2.20" }]`)
	start(one, previous, witnessedTable(c, 0)+quiet)
	lab.Eventually(t, "lb1 has the VIP", one.HoldsVIP)
	start(two, thisTree, witnessedTable(c, 1)+quiet)
	one.Binary = binaryOf(thisTree)

	one.Host.Echo("tcp", ":7", "proxy")
	hold := c.Client.Hold("tcp", "192.0.2.10:7")
	if out := one.WantExit(1, "failover", "--lossless"); !strings.Contains(out, "connected to a program") {
		t.Errorf("with a client of a program on the director: %s", out)
	}
	hold.Stop()
	time.Sleep(time.Second)
	one.WantExit(0, "failover", "--lossless")
}
