package scenario

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDoctorOnDirectorThatIsWebNode: the virtual address is on lo, by
// `ipvsd realserver setup`, and on eth0, where the director holds it. Neither is
// wrong, and nobody must be told to remove one.
func TestDoctorOnDirectorThatIsWebNode(t *testing.T) {
	f, _ := drFarm(t, 2)
	f.write(quick(`scheduler = "rr"`, rs1, rs2))
	if out, code := tryOn(t, f.director, "realserver", "setup", "--vip", "192.168.0.105"); code != 0 {
		t.Fatalf("realserver setup: exit %d\n%s", code, out)
	}
	t.Cleanup(func() {
		if out, code := tryOn(t, f.director, "realserver", "teardown"); code != 0 {
			t.Errorf("realserver teardown: exit %d\n%s", code, out)
		}
	})
	examine(t, f.director, "-c", f.file(), "--socket", f.socket(), "--fix").has("before the director runs")
	f.restart()
	lab.Eventually(t, "the director holds the address", func() bool {
		return strings.Contains(f.director.Run("ip", "-o", "address", "show", "dev", "eth0"), "192.168.0.105/")
	})
	examine(t, f.director, "-c", f.file(), "--socket", f.socket(), "--fix").has("while the director holds the address")
	if out, code := tryOn(t, f.director, "realserver", "status"); code != 0 || strings.Contains(out, "ip addr del") {
		t.Errorf("realserver status: exit %d\n%s", code, out)
	}
}
