package forwarding

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestOneServiceNeedsNftables: the lab's kernel has none. A reload refuses the file,
// and a start with it says why nobody is served.
func TestOneServiceNeedsNftables(t *testing.T) {
	const (
		ports = "[[virtual]]\naddress = \"192.168.0.105:80,443\"\ncheck.port = 80\nreal = [\"192.168.0.101\"]\n"
		why   = "this kernel lacks nftables"
	)
	f, _ := farm.NewDR(t, 1)
	f.StartReady(ports)
	before := f.Table()
	f.Write(ports + "fwmark = 1\n")
	scenario.Says(t, f.WantExit(1, "apply"), why, "remove fwmark")
	scenario.Says(t, f.WantExit(1, "plan", "-c", f.Config()), why)
	if got := f.Table(); strings.Contains(got, "-f 1") {
		t.Errorf("the table is\n%s\nwant\n%s", got, before)
	}

	f.Stop()
	f.Launch()
	f.Await("the status has the cause", func(s status.Status) bool { return strings.Contains(s.Kernel.Error, why) })
	out, _ := f.Try("doctor", "-c", f.Config())
	scenario.Says(t, out, why, "remove fwmark")
}
