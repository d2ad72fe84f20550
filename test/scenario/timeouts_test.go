package scenario

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestTimeouts sets the kernel's timeouts of connections from the file, and
// again when another program changes them. One that is not in the file stays.
func TestTimeouts(t *testing.T) {
	f, _ := drFarm(t, 1)
	f.director.Run("ipvsadm", "--set", "0", "99", "0")
	f.write("[ipvs]\ntcp_timeout = \"1h\"\nudp_timeout = \"30s\"\n" + quick(`scheduler = "rr"`, rs1))
	if out, code := f.try("plan", "-c", f.file(), "--socket", f.socket()); code != 2 || !strings.Contains(out, "--set 3600 99 30\n3 steps;") {
		t.Errorf("plan: exit %d\n%s", code, out)
	}
	f.restart()
	set := func() bool {
		return strings.Contains(f.director.Run("ipvsadm", "-L", "--timeout"), "3600 99 30")
	}
	lab.Eventually(t, "the timeouts are set", set)
	f.director.Run("ipvsadm", "--set", "60", "0", "0")
	lab.Within(t, 5*time.Second, "the timeout is set again", set)
	f.awaitState("web", "192.168.0.101:80", "up")
	if out, code := f.try("plan", "-c", f.file(), "--socket", f.socket()); code != 0 {
		t.Errorf("plan afterwards: exit %d\n%s", code, out)
	}
}
