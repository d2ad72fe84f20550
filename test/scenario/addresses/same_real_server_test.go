package addresses

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// flows is the real server of each client, as one director's kernel chose it.
type flows [200]string

// sendFlows sends a packet of each client through the kernel of the director, from an
// address that all directors have.
func sendFlows(l *farm.Director, vip string) (out flows) {
	l.T.Helper()
	const firstPort = 20000
	err := l.Host.Do(func() error {
		for i := range out {
			from := &net.UDPAddr{IP: net.IPv4(198, 51, 100, 1), Port: firstPort + i}
			c, err := net.DialUDP("udp", from, &net.UDPAddr{IP: net.ParseIP(vip), Port: 53})
			if err != nil {
				return err
			}
			_, _ = c.Write([]byte("x"))
			c.Close()
		}
		connections, err := os.ReadFile("/proc/thread-self/net/ip_vs_conn")
		for line := range strings.Lines(string(connections)) {
			var port int
			var real string
			if n, _ := fmt.Sscanf(line, "UDP C6336401 %X C0A8006A 0035 %s", &port, &real); n == 2 {
				out[port-firstPort] = real
			}
		}
		return err
	})
	if err != nil {
		l.T.Fatalf("%s: %v", l.Name, err)
	}
	return out
}

func (f flows) differences(g flows) (n int) {
	for i := range f {
		if f[i] != g[i] {
			n++
		}
	}
	return n
}

// TestSameRealServer has three directors and ten real servers behind one address
// that all directors have. Whatever happened to a director before, it sends every
// client to the same real server as the others.
func TestSameRealServer(t *testing.T) {
	const vip = "192.168.0.106"
	c := farm.NewCluster(t, 3)
	reals := c.Nodes[0] // has all ten addresses
	file := func(i, first int) string {
		var list []string
		for n := range 10 {
			list = append(list, fmt.Sprintf("{ address = \"192.168.0.%d\" }", first+n))
		}
		head := c.Head(i, farm.Witnessed)
		return head + fmt.Sprintf(`
[ipvs]
udp_timeout = "1s"

[[group]]
name = "edge"
vips = [%q]
holders = "all"

[[virtual]]
name = "dns"
address = "%s:53"
protocol = "udp"
scheduler = "mh"
scheduler_flags = ["mh-port", "mh-fallback"]
quiescent = true
check = { type = "connect", port = 80, interval = "500ms", timeout = "400ms" }
real = [%s]
`, vip, vip, strings.Join(list, ", "))
	}
	for n := range 11 {
		reals.AddAddr("eth0", fmt.Sprintf("192.168.0.%d/24", 200+n))
	}
	const down = "192.168.0.204"
	await := func(l *farm.Director, state string) {
		t.Helper()
		lab.Eventually(t, fmt.Sprintf("%s is ready, and %s is %s", l.Name, down, state), func() bool {
			s := l.Status()
			r := farm.FindReal(s, "dns", down+":53")
			return s.Ready && r.State == state && (r.Weight > 0) == (state == status.StateUp)
		})
	}
	others := func(l *farm.Director) (names []string) { // directors with other hash tables, as l sees them
		for _, m := range l.Status().Cluster.Members {
			if m.OtherHashTables {
				names = append(names, m.Name)
			}
		}
		return names
	}
	same := func(when string) flows {
		t.Helper()
		var list []flows
		for _, l := range c.Directors {
			list = append(list, sendFlows(l, vip))
			if names := others(l); names != nil {
				t.Errorf("%s: %s reports other hash tables on %v", when, l.Name, names)
			}
		}
		a, b := list[0].differences(list[1]), list[0].differences(list[2])
		t.Logf("%s: of %d clients, %d get another real server from loadb2, and %d from loadb3", when, len(flows{}), a, b)
		if a+b > 0 || list[0][0] == "" {
			t.Errorf("%s: the directors choose different real servers, or none", when)
		}
		time.Sleep(3 * time.Second) // the kernels forget the connections
		return list[0]
	}

	for i, l := range c.Directors {
		l.Host.AddAddr("lo", "198.51.100.1/32")
		l.Start(file(i, 201))
	}
	for _, l := range c.Directors {
		await(l, status.StateUp)
	}
	before := same("all are up")

	const moved = "192.168.0.202"
	c.Directors[1].Host.Run("ipvsadm", "-d", "-u", vip+":53", "-r", moved)
	c.Directors[1].Host.Run("ipvsadm", "-a", "-u", vip+":53", "-r", moved, "-g")
	time.Sleep(5 * time.Second)
	same("another program changed the order on loadb2")

	alone := c.Directors[0]
	alone.Host.Run("ip", "neigh", "replace", down, "lladdr", "02:00:00:00:00:99", "dev", "eth0", "nud", "permanent")
	lab.Eventually(t, "only loadb1 can't reach "+down, func() bool {
		return slices.Equal(farm.FindReal(alone.Status(), "dns", down+":53").UpOn, []string{"loadb2", "loadb3"})
	})
	same("loadb1 can't reach one")
	await(alone, status.StateDown)
	for _, args := range [][]string{{"explain", down}, {"status"}} {
		out, _ := alone.Try(args...)
		t.Logf("%s:\n%s", args[0], out)
		if !strings.Contains(out, "the path from this director is at fault") {
			t.Errorf("%s doesn't say that the path is at fault", args[0])
		}
	}
	alone.Host.Run("ip", "neigh", "del", down, "dev", "eth0")
	await(alone, status.StateUp)
	same("loadb1 can reach all again")

	reals.DelAddr("eth0", down+"/24")
	for _, l := range c.Directors {
		await(l, status.StateDown)
	}
	one := same("one is down")
	if n := one.differences(before); n == 0 || n > len(before)/5 {
		t.Errorf("one of ten real servers is down, and %d of %d clients get another one", n, len(before))
	}

	rebooted := c.Directors[2]
	rebooted.Proc.Kill()
	_ = rebooted.Proc.Wait(scenario.SettleLimit)
	rebooted.Host.Run("ipvsadm", "-C")
	rebooted.Start(file(2, 201))
	await(rebooted, status.StateDown)
	same("loadb3 was rebooted")

	// The new real server comes before the others in the order.
	for i, l := range c.Directors {
		l.Reload(file(i, 200))
		await(l, status.StateDown)
	}
	time.Sleep(5 * time.Second)
	same("after a reload")

	reals.AddAddr("eth0", down+"/24")
	for i, l := range c.Directors {
		l.Reload(file(i, 201))
		await(l, status.StateUp)
	}
	time.Sleep(5 * time.Second)
	if n := same("all are up again").differences(before); n > 0 {
		t.Errorf("%d clients get another real server than at the start", n)
	}

	c.Directors[2].Reload(strings.Replace(file(2, 201), `.201" }`, `.201", weight = 2 }`, 1))
	lab.Eventually(t, "loadb1 reports the other hash tables of loadb3", func() bool {
		return slices.Equal(others(c.Directors[0]), []string{"loadb3"})
	})
}
