package doctor

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDoctorOnDirectorThatIsWebNode: the virtual address is on lo, by
// `ipvsd realserver setup`, and on eth0, where the director holds it. Neither is
// wrong, and nobody must be told to remove one.
func TestDoctorOnDirectorThatIsWebNode(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.Write(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2))
	if out, code := farm.TryOn(t, f.Host, "realserver", "setup", "--vip", "192.168.0.105"); code != 0 {
		t.Fatalf("realserver setup: exit %d\n%s", code, out)
	}
	t.Cleanup(func() {
		if out, code := farm.TryOn(t, f.Host, "realserver", "teardown"); code != 0 {
			t.Errorf("realserver teardown: exit %d\n%s", code, out)
		}
	})
	scenario.ExamineDirector(f.Director, "--fix").Has("before the director runs")
	f.LaunchReady()
	lab.Eventually(t, "the director holds the address", func() bool {
		return strings.Contains(f.Host.Run("ip", "-o", "address", "show", "dev", "eth0"), "192.168.0.105/")
	})
	scenario.ExamineDirector(f.Director, "--fix").Has("while the director holds the address")
	if out, code := farm.TryOn(t, f.Host, "realserver", "status"); code != 0 || strings.Contains(out, "ip addr del") {
		t.Errorf("realserver status: exit %d\n%s", code, out)
	}
}
