package sync

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestCleanStopsSyncDaemons: the daemons and the filters on lo outlive a killed director, but not `ipvsd clean`, which a removal of the package runs.
func TestCleanStopsSyncDaemons(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(scenario.OnBothNodes("echo", scenario.EchoService))
	lb := c.Directors[1]
	daemons := func() int { return strings.Count(lb.Host.Run("ipvsadm", "-L", "--daemon"), "sync daemon") }
	clean := func() {
		lb.Must("clean", "--state-dir", lb.StateDir())
	}
	lab.Eventually(t, "both daemons run", func() bool { return daemons() == 2 })
	left := func() bool {
		return daemons() != 0 || strings.Contains(lb.Host.Run("tc", "qdisc", "show", "dev", "lo"), "clsact")
	}
	if lb.Stop(); left() {
		t.Error("a stop left a sync daemon or a filter")
	}
	lb.Launch()
	lab.Eventually(t, "both daemons run again", func() bool { return daemons() == 2 })
	if lb.Proc.Kill(); !left() {
		t.Error("nothing is left to clean")
	}
	if clean(); left() {
		t.Error("ipvsd clean left a sync daemon or a filter")
	}
	lb.Host.Run("ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0", "--syncid", "1")
	if clean(); daemons() != 1 {
		t.Error("ipvsd clean stopped the daemon of another program")
	}
}
