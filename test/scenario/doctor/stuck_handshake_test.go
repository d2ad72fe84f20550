package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// hangOnce has one client hang on a real server without the VIP.
func hangOnce(forward string) func(*faultyFarm) {
	return func(f *faultyFarm) {
		f.server.Own("/etc")
		f.sh(f.server, `mkdir -p /etc/systemd/system/a.wants; touch /etc/systemd/system/a.wants/NetworkManager.service
			ip address flush to 192.168.0.105/32`)
		f.run(scenario.WebBy(forward, "192.168.0.101", ""))
		time.Sleep(5 * time.Second) // the director begins to watch its clients within one round
		if f.served() == nil {
			f.T.Fatal("the client is served, want it to hang")
		}
		f.Await("a handshake is stuck", func(s status.Status) bool { return len(s.Virtuals[0].StuckHandshakes) > 0 })
	}
}

// TestStuckHandshake asks after the kernel has forgotten the connection, as an operator does who waits for curl to give up.
func TestStuckHandshake(t *testing.T) {
	f := newFaultyFarm(t, false)
	hangOnce("dr")(f)
	f.WantExit(0, "status")
	scenario.Says(t, f.WantExit(0, "explain", "192.168.0.1"), "ipvsd realserver setup")
	time.Sleep(130 * time.Second)
	for _, command := range []string{"doctor", "explain", "explain web", "explain 192.168.0.101"} {
		got := f.WantExit(0, strings.Fields(command)...)
		scenario.Says(t, got, "ipvsd realserver setup --vip 192.168.0.105")
		if strings.Contains(got, "nothing is wrong") {
			t.Errorf("%s says that nothing is wrong, want only the hint:\n%s", command, got)
		}
	}
}

// TestStuckHandshakeInTunnel has a server without the tunnel. It answers by ICMP, which the kernel counts as outgoing packets.
func TestStuckHandshakeInTunnel(t *testing.T) {
	f := newFaultyFarm(t, false)
	hangOnce("tun")(f)
	time.Sleep(20 * time.Second) // the kernel's counters lag
	scenario.Says(t, f.WantExit(0, "doctor"), "ipvsd realserver setup --vip 192.168.0.105 --method tun")
}
