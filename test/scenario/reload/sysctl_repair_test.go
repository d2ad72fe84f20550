package reload

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestSysctlsAreRepaired: `sysctl --system` or a reload of ufw turns forwarding off
// again, and a new interface has the default settings.
func TestSysctlsAreRepaired(t *testing.T) {
	f := farm.New(t, 2)
	f.StartWebs()
	f.RouteForNAT()
	f.SetUpNodes("dr", farm.VIP4)
	f.Host.SetSysctl("net.ipv4.vs.conn_reuse_mode", "2")
	f.StartReady(`
[[virtual]]
address = "192.168.0.105:8080"
forward = "nat"
real = [{ address = "192.168.0.101:80" }]

[[virtual]]
name = "direct"
address = "192.168.0.105:80"
check = { type = "connect", path = "vip", interval = "1s" }
real = [{ address = "192.168.0.102" }]
`)
	served := func(what string) {
		t.Helper()
		lab.Within(t, 10*time.Second, what+": nat and dr serve", func() bool {
			_, nat := f.Client.Get("http://192.168.0.105:8080/", 500*time.Millisecond)
			_, dr := f.Client.Get("http://192.168.0.105/", 500*time.Millisecond)
			return nat == nil && dr == nil
		})
	}
	served("at the start")
	for range 2 {
		f.Host.SetSysctl("net.ipv4.ip_forward", "0")
		served("forwarding was turned off")
	}
	if n := strings.Count(f.Proc.Output(), "sysctl restored"); n != 1 {
		t.Errorf("the repair is in the log %d times, want once", n)
	}

	// The director reaches the second real server by an interface of its own, which is created twice.
	for range 2 {
		f.Host.Run("ip", "link", "add", "inner", "link", "eth0", "type", "macvlan", "mode", "bridge")
		f.Host.SetSysctl("net.ipv4.conf.all.arp_ignore", "1")
		f.Host.Run("ip", "address", "add", "192.168.0.104/32", "dev", "inner")
		f.Host.Run("ip", "link", "set", "inner", "up")
		f.Host.Run("ip", "route", "add", "192.168.0.102", "dev", "inner")
		lab.Within(t, 35*time.Second, "the new interface accepts the answers to checks", func() bool {
			return f.Host.Sysctl("net.ipv4.conf.inner.accept_local") == "1"
		})
		time.Sleep(10 * time.Second) // without the setting, the check would fail by now
		served("a new interface")
		f.Host.Run("ip", "link", "delete", "inner")
	}
	if got := f.Host.Sysctl("net.ipv4.vs.conn_reuse_mode"); got != "2" {
		t.Errorf("conn_reuse_mode is %s, want the operator's 2", got)
	}
}
