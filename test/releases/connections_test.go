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
