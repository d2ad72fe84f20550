package doctor

import (
	"net/netip"
	"os"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestDaemonAsksFewNeighbors: each standby asks them every hour, and must stay within the ARP budget.
func TestDaemonAsksFewNeighbors(t *testing.T) {
	var v config.Virtual
	for i := range byte(50) {
		addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, 100 + i}), 80)
		v.Reals = append(v.Reals, config.Real{Real: table.Real{Addr: addr}})
	}
	f := Facts{Config: &config.Config{Virtuals: []config.Virtual{v, v}}}
	f.Net.Held = []vip.Held{{Addr: netip.MustParsePrefix("192.0.2.1/24"), Interface: "eth0"}}
	for pid, want := range map[int]int{os.Getpid(): 20, 0: 50} {
		f.PID = pid
		if got := f.neighbors(vip.Link{Name: "eth0"}); len(got) != want {
			t.Errorf("director %d: %d are asked, want %d", pid, len(got), want)
		}
	}
}
