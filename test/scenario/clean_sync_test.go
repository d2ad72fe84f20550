package scenario

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestCleanStopsSyncDaemons: the daemons outlive the director, but not `ipvsd clean`, which a removal of the package runs.
func TestCleanStopsSyncDaemons(t *testing.T) {
	c := newCluster(t, 2)
	c.startServices(onBothNodes("echo", echoService))
	lb := c.lbs[1]
	daemons := func() int { return strings.Count(lb.host.Run("ipvsadm", "-L", "--daemon"), "sync daemon") }
	clean := func() {
		lb.host.Run(os.Getenv(binaryVar), "clean", "--state-dir", filepath.Join(lb.dir, "state"), "--socket", lb.socket())
	}
	lab.Eventually(t, "both daemons run", func() bool { return daemons() == 2 })
	lb.stop()
	if n := daemons(); n != 2 {
		t.Errorf("%d daemons after the stop, want 2", n)
	}
	if clean(); daemons() != 0 {
		t.Error("ipvsd clean left a sync daemon")
	}
	lb.host.Run("ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0", "--syncid", "99")
	if clean(); daemons() != 1 {
		t.Error("ipvsd clean stopped the daemon of another program")
	}
}
