//go:build debiankernel

package forwarding

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestDebianHashTableSize changes the size as docs/connection-table.md says, with and without the package's file.
func TestDebianHashTableSize(t *testing.T) {
	const packaged, own = "/usr/lib/modprobe.d/00-ipvsd.conf", "/etc/modprobe.d/ip_vs.conf"
	f := farm.New(t, 0)
	f.Write(scenario.OnBothNodes("web", `address = "192.168.0.105:80"`))
	for _, tt := range []struct {
		name, change string
		bits, least  int // newer kernels take less on a small machine
	}{
		{"the operator's file beside the package's", "echo options ip_vs conn_tab_bits=16 >" + own, 16, 16},
		{"the operator's file alone", "rm " + packaged + "; echo options ip_vs conn-tab-bits=12 >" + own, 12, 12},
		{"no file", "rm " + own, 20, 19},
	} {
		f.Host.Run("sh", "-ec", "mkdir -p /etc/modprobe.d; "+tt.change+"; rmmod $(grep -o '^ip_vs_[a-z_]*' /proc/modules) ip_vs")
		proc := f.LaunchReady()
		bits := strings.TrimSpace(f.Host.Run("cat", "/sys/module/ip_vs/parameters/conn_tab_bits"))
		if bits != fmt.Sprint(tt.bits) && bits != fmt.Sprint(tt.least) {
			t.Errorf("%s: %s bits, want %d", tt.name, bits, tt.bits)
		}
		if small := scenario.ExamineDirector(f.Director).Reports("hash-size"); small != (tt.bits == 12) {
			t.Errorf("%s: the doctor reports a small table: %t", tt.name, small)
		}
		proc.Signal(os.Interrupt)
		if err := proc.Wait(10 * time.Second); err != nil {
			t.Fatal(err)
		}
		f.Must("clean", "--state-dir", f.StateDir())
	}
}
