package checks

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// sourceFile has a check for each way in which the checker opens a socket, and more.
func sourceFile(vip, real, more string) string {
	return fmt.Sprintf(`[check]
interval = "1s"
timeout = "1s"
[[virtual]]
name = "web"
address = %q
real = [%q]
check = [{ type = "connect" }, { type = "http", follow_redirects = true }, { type = "ping" },
  { type = "udp", port = 7, send = "a", expect = "web1" }%s]
`, net.JoinHostPort(vip, "80"), real, more)
}

func wantNoFailedCheck(f *farm.Farm, when string) {
	f.T.Helper()
	time.Sleep(5 * time.Second)
	if r := f.Status().Virtuals[0].Reals[0]; r.State != status.StateUp || r.Check.Bad > 0 {
		f.T.Errorf("%s: want a real server without a failed check, got %s after %d: %s", when, r.State, r.Check.Bad, r.Reason)
	}
}

// TestChecksAvoidTheVIP has another program that adds the VIP, so that the kernel prefers it as the source.
func TestChecksAvoidTheVIP(t *testing.T) {
	for _, c := range []struct{ name, vip, real, add, remove string }{
		{"IPv6", farm.VIP6, "fd00::101", "ip addr add fd00::105/64 dev eth0 nodad", "ip addr del fd00::105/64 dev eth0"},
		{"IPv4", farm.VIP4, "192.168.0.101", "ip addr add 192.168.0.105/25 dev eth0", "ip addr del 192.168.0.105/25 dev eth0"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := farm.New(t, 1)
			f.SetUpNodes("dr", c.vip)
			f.StartWebs()
			f.Nodes[0].Echo("udp", net.JoinHostPort(c.real, "7"), "web1")
			f.DirectorKeys = scenario.LeaveAddresses
			f.StartReady(sourceFile(c.vip, c.real, ""))
			wantNoFailedCheck(f, "without the VIP")

			f.Host.Run("sh", "-ec", c.add)
			if route := f.Host.Run("ip", "route", "get", c.real); !strings.Contains(route, "src "+c.vip) {
				t.Fatalf("the kernel doesn't choose the VIP: %s", route)
			}
			wantNoFailedCheck(f, "with the VIP")
			f.WantExit(0, "probe", "web")
			f.Write(sourceFile(c.vip, c.real, `, { type = "http" }`))
			f.WantExit(0, "apply")
			f.Reload(sourceFile(c.vip, c.real, `, { type = "connect", path = "vip" }`))
			wantNoFailedCheck(f, "with path vip")

			f.Reload(sourceFile(c.vip, c.real, ""))
			f.Host.Run("sh", "-ec", c.remove)
			wantNoFailedCheck(f, "after the removal of the VIP")
		})
	}
}

// TestAddressArrivesDuringACheck has a check that waits for an answer to the VIP. The next new address starts a second run beside it.
func TestAddressArrivesDuringACheck(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.DirectorKeys = scenario.LeaveAddresses
	f.StartReady("[check]\ninterval = \"1s\"\ntimeout = \"4s\"\n" + scenario.WebByDR)
	wantNoFailedCheck(f, "without the VIP")

	f.Host.AddAddr("eth0", "192.168.0.105/25")
	time.Sleep(2 * time.Second)
	f.Host.AddAddr("eth0", "192.168.0.106/23")
	wantNoFailedCheck(f, "with both addresses")
}

// TestChecksFindTheSource has a director whose first address is the VIP.
func TestChecksFindTheSource(t *testing.T) {
	const redirect = "iptables-legacy -t nat -A PREROUTING -d 192.168.0.105 -p tcp -j REDIRECT; sysctl -qw net.ipv4.icmp_echo_ignore_all=1"
	for _, c := range []struct{ name, other, server string }{
		{"it answers only the other address", "10.1.0.1", "ip addr add 192.168.0.105/32 dev lo; ip route add 10.1.0.0/24 dev eth0"},
		{"it has no route to the other address", "10.1.0.1", redirect},
		{"its firewall drops the other address", "192.168.0.50", redirect + "; iptables-legacy -A INPUT -s 192.168.0.50 -j DROP"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := farm.New(t, 1)
			f.StartWebs()
			f.Nodes[0].Run("sh", "-ec", c.server)
			f.Host.Run("sh", "-ec", "ip -4 addr flush eth0; ip addr add 192.168.0.105/24 dev eth0; ip addr add "+c.other+"/24 dev eth0")
			f.DirectorKeys = scenario.LeaveAddresses
			f.StartReady("[check]\ninterval = \"1s\"\n" + scenario.WebByDR)
			wantNoFailedCheck(f, "after the start")
			f.WantExit(0, "probe", "web")
		})
	}
}

// TestSourceFollowsTheServer has a server that answers the VIP until it gets that address. Its other ports are closed or silent.
func TestSourceFollowsTheServer(t *testing.T) {
	f := farm.New(t, 1)
	f.StartWebs()
	f.Nodes[0].Run("iptables-legacy", "-A", "INPUT", "-p", "tcp", "--dport", "82", "-j", "DROP")
	f.Host.Run("ip", "addr", "add", "192.168.0.105/25", "dev", "eth0")
	f.DirectorKeys = scenario.LeaveAddresses
	var file string
	for port := 80; port <= 82; port++ {
		file += fmt.Sprintf("[[virtual]]\naddress = \"192.168.0.105:%d\"\nreal = [\"192.168.0.101\"]\n", port)
	}
	f.StartReady(file)
	wantNoFailedCheck(f, "while it answers the VIP")

	f.Nodes[0].Run("ip", "addr", "add", "192.168.0.105/32", "dev", "lo")
	time.Sleep(30 * time.Second)
	before := f.Status().Virtuals[0].Reals[0].Check.Bad
	time.Sleep(time.Minute)
	if r := f.Status().Virtuals[0].Reals[0]; r.State != status.StateUp || r.Check.Bad > before {
		t.Errorf("with the VIP on lo: got %s after %d more failed checks: %s", r.State, r.Check.Bad-before, r.Reason)
	}
}

// TestVIPIsOnlyAddressInSubnet has a director whose own address the real server can't answer either.
func TestVIPIsOnlyAddressInSubnet(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Host.Run("sh", "-ec", "ip -4 addr flush eth0; ip addr add 10.1.0.1/24 dev eth0")
	f.StartReady("[[vip]]\naddress = \"192.168.0.105/24\"\ninterface = \"eth0\"\n" + scenario.WebByDR)
	const reason = "the source address is the VIP 192.168.0.105"
	lab.Eventually(t, "the status names the source", func() bool {
		return strings.Contains(f.Status().Virtuals[0].Reals[0].Reason, reason)
	})
	scenario.Says(t, f.WantExit(2, "probe", "web"), "the source was a VIP")
	_, cure := scenario.ExamineDirector(f.Director).Finding("check-source")
	scenario.Says(t, cure, "give eth0 an address of its own in the subnet")

	f.Host.AddAddr("eth0", "192.168.0.103/24")
	f.AwaitState("web", "192.168.0.101:80", status.StateUp)
}
