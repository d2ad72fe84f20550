package checks

import (
	"strconv"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// TestChecksLeaveTrackingToClients: a firewall starts after the director. Normal closes would fill its small table in 50 s.
func TestChecksLeaveTrackingToClients(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.StartReady(`
[[virtual]]
address = "192.168.0.105:80"
check = { type = "connect", interval = "500ms" }
real = ["192.168.0.101", "192.168.0.102"]
`)
	f.Host.Run("iptables-legacy", "-A", "INPUT", "-m", "conntrack", "--ctstate", "ESTABLISHED", "-j", "ACCEPT")
	farm.WriteFile(t, "/proc/sys/net/netfilter/nf_conntrack_max", "200", 0o644)
	time.Sleep(time.Minute)
	f.Host.Run("cat", "/proc/net/nf_conntrack") // this removes the expired entries
	if got, _ := strconv.Atoi(f.Host.Sysctl("net.netfilter.nf_conntrack_count")); got == 0 || got > 100 {
		t.Errorf("%d entries are tracked, want 1 to 100", got)
	}
}
