package sync

import (
	"fmt"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// reusePorts makes the client a proxy that has only 100 ports, and returns its load. A repeated SYN counts as a failure.
func reusePorts(f *farm.Network) *lab.Load {
	f.Client.SetSysctl("net.ipv4.ip_local_port_range", "40000 40099")
	f.Client.SetSysctl("net.ipv4.tcp_tw_reuse", "1")
	return f.Client.Load("http://192.168.0.105/", lab.Every(40*time.Millisecond), lab.Deadline(900*time.Millisecond))
}

// trackConnections makes the host track connections.
func trackConnections(h *lab.Host) {
	h.Run("iptables", "-A", "INPUT", "-m", "conntrack", "--ctstate", "ESTABLISHED", "-j", "ACCEPT")
}

// returnsToItsShare drains web1 until all ports belong to web2, and enables it again.
func returnsToItsShare(t *testing.T, load *lab.Load, d *farm.Director) {
	t.Helper()
	for _, command := range []string{"drain", "enable"} {
		d.Must(command, "192.168.0.101")
		time.Sleep(8 * time.Second)
	}
	if r := load.Between(time.Now().Add(-4*time.Second), time.Now()); r.Servers["web1"].Count < r.OK/3 {
		t.Errorf("web1 is back, but lacks its share: %v", r)
	}
}

const reusedService = "address = \"192.168.0.105:80\"\nscheduler = \"rr\"\n"

// TestReusedPorts: a real server that returns gets its share of a client that reuses its ports, without a delay.
func TestReusedPorts(t *testing.T) {
	for _, method := range []string{"dr", "tun", "nat"} {
		t.Run(method, func(t *testing.T) {
			f := farm.New(t, 2)
			f.StartWebs()
			if method == "nat" {
				f.RouteForNAT()
			} else {
				f.SetUpNodes(method, farm.VIP4)
			}
			trackConnections(f.Host)
			f.StartReady(scenario.OnBothNodes("web", reusedService+fmt.Sprintf("forward = %q", method)))
			load := reusePorts(f.Network)
			returnsToItsShare(t, load, f.Director)
			scenario.NoneFailed(t, load.Stop())
		})
	}
}

// TestReusedPortsWithConntrack: another program, such as kube-proxy, turns net.ipv4.vs.conntrack on. Reused ports must not
// wait. They get to a returning real server only with the cure in docs/connection-table.md.
func TestReusedPortsWithConntrack(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	trackConnections(f.Host)
	f.StartReady(scenario.OnBothNodes("web", reusedService))
	f.Host.SetSysctl("net.ipv4.vs.conntrack", "1")
	time.Sleep(3 * time.Second)
	load := reusePorts(f.Network)
	time.Sleep(10 * time.Second)

	f.Host.Run("iptables", "-t", "raw", "-A", "PREROUTING", "-d", farm.VIP4, "-p", "tcp", "--dport", "80", "-j", "CT", "--notrack")
	f.Host.SetSysctl("net.ipv4.vs.conn_reuse_mode", "2")
	returnsToItsShare(t, load, f.Director)
	scenario.NoneFailed(t, load.Stop())
}

// TestReusedPortsInCluster: the standby has old entries for all ports, many with the other real server. New connections
// on these ports survive planned failovers, and synchronized ones the death of the active director.
func TestReusedPortsInCluster(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, l := range c.Directors {
		trackConnections(l.Host)
	}
	c.StartServices(scenario.OnBothNodes("web", reusedService) + scenario.OnBothNodes("echo", scenario.EchoService+"\nscheduler = \"rr\""))
	load := reusePorts(c.Network)
	returnsToItsShare(t, load, c.Directors[0])
	reuseAll := func() []*lab.Hold {
		for range 101 { // an odd number, so that ports change their real server
			c.Client.Hold("tcp", farm.VIP4+":7").Stop()
			time.Sleep(30 * time.Millisecond)
		}
		time.Sleep(4 * time.Second)
		return scenario.HoldMany(c, 20, farm.VIP4+":7")
	}
	for _, to := range []string{"loadb2", "loadb1", "loadb2"} {
		held := reuseAll()
		c.Directors[0].WantExit(0, "failover", "--to", to)
		time.Sleep(5 * time.Second)
		scenario.NoneBroken(t, "failover to "+to, held)
	}
	scenario.NoneFailed(t, load.Stop())

	held := reuseAll()
	time.Sleep(4 * time.Second)
	c.Directors[1].PowerOff()
	time.Sleep(5 * time.Second)
	scenario.NoneBroken(t, "death", held)
}

// TestNATWithSameClientPort shows a limit in docs/connection-table.md, and its cure. A client that has a connection to one
// virtual service uses the same port for another one.
func TestNATWithSameClientPort(t *testing.T) {
	for _, c := range []struct {
		name       string
		secondPort int
		firstLives bool
	}{
		{"shared real server", 7, false},
		{"a port for each service", 8, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := farm.New(t, 1)
			f.RouteForNAT()
			f.Host.SetSysctl("net.ipv4.conf.all.send_redirects", "0")
			f.Nodes[0].Echo("tcp", ":7", "web1")
			f.Nodes[0].Echo("tcp", ":8", "web1")
			const service = "[[virtual]]\naddress = \"192.168.0.105:%d\"\nforward = \"nat\"\nreal = [\"192.168.0.101:%d\"]\n"
			f.StartReady(fmt.Sprintf(service, 7, 7) + fmt.Sprintf(service, 8, c.secondPort))
			const serving = "-a -t 192.168.0.105:%d -r 192.168.0.101:%d -m -w 1"
			f.AwaitTable(fmt.Sprintf(serving, 7, 7), fmt.Sprintf(serving, 8, c.secondPort))

			f.Client.SetSysctl("net.ipv4.ip_local_port_range", "40000 40000")
			held := f.Client.Hold("tcp", farm.VIP4+":7")
			if _, err := f.Client.Get("tcp://"+farm.VIP4+":8", 5*time.Second); err != nil {
				t.Fatalf("the second connection: %v", err)
			}
			time.Sleep(time.Minute)
			first := held.Stop()
			if lives := first.Broken == nil; lives != c.firstLives {
				t.Errorf("the first connection lives: %t, want %t: %v", lives, c.firstLives, first)
			}
		})
	}
}
