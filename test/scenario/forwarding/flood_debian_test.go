//go:build debiankernel

package forwarding

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestShortFlood tests what the flood guard needs from a kernel: the size of the table, and refusing new connections.
// It needs a small machine: GUEST_MEGABYTES=512.
func TestShortFlood(t *testing.T) {
	f := floodFarm(t)
	f.LaunchReady()
	idle, err := f.Client.Dial("tcp", farm.VIP4+":7", time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	served := func() bool {
		_, err := f.Client.Get("http://"+farm.VIP4, time.Second)
		return err == nil
	}
	const portion = 10_000
	web := netip.MustParseAddrPort(farm.VIP4 + ":80")
	room := scenario.AvailableMemory(t)
	for n := 0; f.Host.Sysctl("net.ipv4.vs.drop_packet") != "3"; n += portion {
		left := scenario.AvailableMemory(t)
		if left < room/12 || n > 1_000_000 {
			t.Fatalf("%d SYNs left %d of %d MB, and the director accepts more", n, left/scenario.Megabyte, room/scenario.Megabyte)
		}
		if n%(10*portion) == 0 {
			t.Logf("%d SYNs, %d MB available", n, left/scenario.Megabyte)
		}
		f.Client.Flood(lab.Flood{Via: f.Host.MAC(), To: web, Flags: lab.SYN, First: n, N: portion, Packets: portion})
		time.Sleep(100 * time.Millisecond)
	}
	t.Logf("the table is full, %d MB available", scenario.AvailableMemory(t)/scenario.Megabyte)
	if served() {
		t.Error("the table is full, and the kernel accepts a new connection")
	}
	scenario.StillThere(t, idle)

	f.Host.Run("ipvsadm", "-D", "-t", web.String())
	lab.Eventually(t, "a client is served", served)
	scenario.StillThere(t, idle)
}
