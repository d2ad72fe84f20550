package scenario

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestCleanStopsSyncDaemons: the daemons and the filters on lo outlive a killed director, but not `ipvsd clean`, which a removal of the package runs.
func TestCleanStopsSyncDaemons(t *testing.T) {
	c := newCluster(t, 2)
	c.startServices(onBothNodes("echo", echoService))
	lb := c.lbs[1]
	daemons := func() int { return strings.Count(lb.host.Run("ipvsadm", "-L", "--daemon"), "sync daemon") }
	clean := func() {
		lb.host.Run(os.Getenv(binaryVar), "clean", "--state-dir", filepath.Join(lb.dir, "state"), "--socket", lb.socket())
	}
	lab.Eventually(t, "both daemons run", func() bool { return daemons() == 2 })
	left := func() bool {
		return daemons() != 0 || strings.Contains(lb.host.Run("tc", "qdisc", "show", "dev", "lo"), "clsact")
	}
	if lb.stop(); left() {
		t.Error("a stop left a sync daemon or a filter")
	}
	lb.start(mustRead(t, lb.config()))
	lab.Eventually(t, "both daemons run again", func() bool { return daemons() == 2 })
	if lb.proc.Kill(); !left() {
		t.Error("nothing is left to clean")
	}
	if clean(); left() {
		t.Error("ipvsd clean left a sync daemon or a filter")
	}
	lb.host.Run("ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0", "--syncid", "1") // as an earlier release left it
	if clean(); left() {
		t.Error("ipvsd clean left the daemon of an earlier release")
	}
	lb.host.Run("ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0", "--syncid", "99")
	if clean(); daemons() != 1 {
		t.Error("ipvsd clean stopped the daemon of another program")
	}
}
