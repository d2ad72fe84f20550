package realserver

import (
	"net/netip"
	"runtime"
	"testing"
)

// TestStatusGrowsWithVIPs compares allocated bytes, which unlike times don't depend on how busy the machine is.
func TestStatusGrowsWithVIPs(t *testing.T) {
	allocated := func(count int) uint64 {
		o := Options{Temporary: true}
		for addr := netip.MustParseAddr("10.1.0.1"); len(o.VIPs) < count; addr = addr.Next() {
			o.VIPs = append(o.VIPs, addr.String())
		}
		h := newHost(t)
		h.mustSetUp(t, o)
		have, _ := h.kernel.Read()
		goal := mustGoal(t, o)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		Check(have, goal, nil)
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocated(50), allocated(500); many > 20*few {
		t.Errorf("500 VIPs take %d bytes, want at most 20 times the %d of 50 VIPs", many, few)
	}
}
