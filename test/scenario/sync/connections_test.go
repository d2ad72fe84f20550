package sync

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestEveryConnectionSurvives has three directors in a network without multicast, with dr and nat for IPv4 and IPv6.
func TestEveryConnectionSurvives(t *testing.T) {
	c := farm.NewCluster(t, 3)
	for i, l := range c.Directors {
		l.Host.Attach("inside", "eth1", fmt.Sprintf("10.0.0.%d/24", 111+i), fmt.Sprintf("fd01::%d/64", 111+i))
		l.Host.Run("iptables", "-A", "INPUT", "!", "-i", "lo", "-d", "224.0.0.0/4", "-j", "DROP")
	}
	for i, h := range c.Nodes {
		h.Run(farm.Binary(), "realserver", "setup", "--method", "dr", "--vip", farm.VIP4, "--vip", farm.VIP6)
		h.QuietServer(":9")
		h.QuietServer(":11")
		inner := c.Net.Bare(fmt.Sprint("inner", i+1)).Attach("inside", "eth0", fmt.Sprintf("10.0.0.10%d/24", i+1), fmt.Sprintf("fd01::10%d/64", i+1))
		inner.Route("default", "10.0.0.254")
		inner.Route("default", "fd01::254")
		inner.QuietServer(":10")
	}
	inside := strings.NewReplacer(`"192.168.0.101"`, `"10.0.0.101"`, `"192.168.0.102"`, `"10.0.0.102"`, `"fd00::10`, `"fd01::10`)
	addrs := []string{farm.VIP4 + ":9", "[" + farm.VIP6 + "]:9", farm.VIP4 + ":10", "[" + farm.VIP6 + "]:10"}
	services := "[[vip]]\naddress = \"10.0.0.254\"\ninterface = \"eth1\"\n[[vip]]\naddress = \"fd01::254\"\ninterface = \"eth1\"\n" +
		scenario.OnBothNodes("sticky", "address = \""+farm.VIP4+":11\"\nscheduler = \"rr\"\npersistence = \"1h\"")
	for i, addr := range addrs {
		if name := fmt.Sprint("s", i); strings.HasSuffix(addr, ":9") {
			services += scenario.OnBothNodes(name, fmt.Sprintf("address = %q", addr))
		} else {
			services += inside.Replace(scenario.OnBothNodes(name, fmt.Sprintf("address = %q\nforward = \"nat\"", addr)))
		}
	}
	c.StartWith(func(i int) string {
		return strings.Replace(c.Head(i, farm.Witnessed), farm.Witnessed, "", 1) + services
	})
	one, two, three := c.Directors[0], c.Directors[1], c.Directors[2]

	// With rr, a director that has forgotten the clients would give the first one that comes the same server as before.
	clients := []*lab.Host{c.Client, c.Net.Host("client2", "192.168.0.2/24")}
	serverOf := func(client *lab.Host) string {
		conn, err := client.Dial("tcp", farm.VIP4+":11", 3*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		var name string
		fmt.Fprintln(conn)
		_, _ = fmt.Fscanln(conn, &name)
		return name
	}
	first, second := serverOf(clients[0]), serverOf(clients[1])

	resting := c.Client.Rest(15, addrs...)
	time.Sleep(15 * time.Second) // the kernel no longer repeats them
	for _, l := range []*farm.Director{three, two} {
		l.Reboot()
		lab.Within(t, 10*time.Second, l.Name+" has all connections", l.HasAllConnections)
	}
	scenario.FailoverWhenReady(c, two)
	one.Reboot()
	scenario.FailoverWhenReady(c, one)
	scenario.AtMostBroken(t, "all directors rebooted", resting, 0)
	if b, a := serverOf(clients[1]), serverOf(clients[0]); a != first || b != second || a == b {
		t.Errorf("the persistent clients had %s and %s, and now have %s and %s", first, second, a, b)
	}

	scenario.AtMostBroken(t, "the stream is lost for 2 s around a planned failover", c.Client.RestSteadily(func() {
		undo := scenario.DropStream(two)
		defer time.AfterFunc(2*time.Second, undo).Stop()
		time.Sleep(300 * time.Millisecond)
		scenario.FailoverWhenReady(c, two)
		time.Sleep(200 * time.Millisecond)
	}, addrs...), 0)

	resting = c.Client.Rest(5, addrs...)
	young := c.Client.RestSteadily(func() {
		time.Sleep(time.Second)
		two.PowerOff()
	}, addrs...)
	lab.Eventually(t, "another director takes over", func() bool { return one.HoldsVIP() || three.HoldsVIP() })
	scenario.AtMostBroken(t, "death, connections of the last second", young, 3)
	scenario.AtMostBroken(t, "death, resting connections", resting, 0)
}

// TestStreamIsPrivate: the connections can be neither read nor forged, on the network or on a director.
func TestStreamIsPrivate(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(scenario.OnBothNodes("echo", scenario.EchoService))
	active, standby := c.Directors[0], c.Directors[1]
	lab.Eventually(t, "the standby has all connections, and multicast is closed", func() bool {
		return standby.HasAllConnections() && !active.Status().Cluster.Sync.Multicast && !standby.Status().Cluster.Sync.Multicast
	})
	clientAndVIP := string([]byte{192, 168, 0, 1, 192, 168, 0, 105, 192, 168, 0}) // as in a record
	clear := standby.Host.Capture(func(frame []byte) bool { return strings.Contains(string(frame), clientAndVIP) })
	held := scenario.HoldMany(c, 3, farm.VIP4+":7")
	lab.Within(t, 300*time.Millisecond, "the standby has them", func() bool { n, _ := standby.Connections("echo"); return n == 3 })
	if list := scenario.ConnectionsOf(t, standby.Host); strings.Contains(list, "7F000001") {
		t.Errorf("the standby has got markers:\n%s", list)
	}
	if n := len(clear.Stop()); n > 0 {
		t.Errorf("%d packets show connections", n)
	}

	forged := lab.SyncMessage(0, 1, "192.168.0.105:7", "192.168.0.101:7")
	send := func(h *lab.Host, from, to string) {
		socket, err := h.ListenPacket("udp4", from+":0") // the source address selects the interface
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		group, _ := net.ResolveUDPAddr("udp4", to)
		if _, err := socket.WriteTo(forged, group); err != nil {
			t.Fatal(err)
		}
	}
	send(c.Client, "192.168.0.1", "224.0.0.81:8848")
	daemons := regexp.MustCompile(`group=([\d.]+), port=(\d+)`)
	for _, l := range c.Directors {
		found := daemons.FindAllStringSubmatch(l.Host.Run("ipvsadm", "-L", "--daemon"), -1)
		if len(found) != 2 {
			t.Fatalf("%s has the daemons %q", l.Name, found)
		}
		for _, d := range found {
			send(l.Host, "127.0.0.1", d[1]+":"+d[2])
			if socket, err := l.Host.ListenPacket("udp4", d[1]+":"+d[2]); err == nil { // with SO_REUSEADDR
				socket.Close()
				t.Errorf("%s: another program can listen on %s", l.Name, d[0])
			}
		}
	}
	time.Sleep(time.Second)
	for _, l := range c.Directors {
		if n, _ := l.Connections("echo"); n != 3 {
			t.Errorf("%s has %d connections, want 3", l.Name, n)
		}
	}

	// The standby remembers that the other one needs no multicast.
	active.Stop()
	standby.Stop()
	standby.Launch()
	lab.Eventually(t, "loadb2 is active", func() bool { return standby.Status().Active })
	if standby.Status().Cluster.Sync.Multicast {
		t.Error("multicast is open while the other director is away")
	}
	for _, h := range held {
		h.Stop()
	}
}

// TestStreamAfterInterference: other programs stop the daemons, remove the filters and close lo.
func TestStreamAfterInterference(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, h := range c.Nodes {
		h.QuietServer(":9")
	}
	c.StartServices(scenario.OnBothNodes("quiet", `address = "192.168.0.105:9"`))
	active, standby := c.Directors[0], c.Directors[1]
	want := uint32(0)
	catchesUp := func(what string, hurt, heal func()) {
		t.Helper()
		lab.Eventually(t, "the standby has all connections", standby.HasAllConnections)
		hurt()
		r := c.Client.Rest(5, farm.VIP4+":9")
		t.Cleanup(func() { r.Broken() })
		heal()
		want += 5
		lab.Within(t, 15*time.Second, "the standby catches up after "+what, func() bool { n, _ := standby.Connections("quiet"); return n == want })
	}
	run := func(l *farm.Director, argv ...string) func() { return func() { l.Host.Run(argv...) } }
	catchesUp("a stop of the master", run(active, "ipvsadm", "--stop-daemon", "master"), func() {})
	catchesUp("a stop of the backup", run(standby, "ipvsadm", "--stop-daemon", "backup"), run(standby, "tc", "qdisc", "del", "dev", "lo", "clsact"))
	catchesUp("the loss of its table", func() {}, func() {
		time.Sleep(time.Second)
		standby.Host.Run("ipvsadm", "-C")
	})
	catchesUp("a short loss on the active director's lo", run(active, "iptables", "-I", "INPUT", "-i", "lo", "-p", "udp", "-j", "DROP"), func() {
		time.Sleep(700 * time.Millisecond)
		active.Host.Run("iptables", "-F")
	})
	catchesUp("the kernel's own thresholds", func() {
		active.Reload(farm.ReadFile(t, active.Config()) + "[sysctl]\nmanage = false\n")
		active.Host.SetSysctl("net.ipv4.vs.sync_threshold", "3 50")
	}, func() {
		lab.Eventually(t, "the standby names the sysctl", func() bool {
			return strings.Contains(strings.Join(standby.Status().Cluster.Problems, "\n"), "sync_threshold")
		})
		active.Host.SetSysctl("net.ipv4.vs.sync_threshold", "3 0")
	})
	catchesUp("a firewall on lo", run(standby, "iptables", "-I", "INPUT", "-i", "lo", "-p", "udp", "-j", "DROP"), func() {
		lab.Eventually(t, "the active director has the reason", func() bool {
			return strings.Contains(fmt.Sprint(active.Status().Problems), "on the interface lo")
		})
		standby.Host.Run("iptables", "-F")
	})
	lab.Eventually(t, "the filters are back", func() bool {
		return strings.Contains(standby.Host.Run("tc", "filter", "show", "dev", "lo", "ingress"), "pref 7763")
	})
}

// TestStreamWithoutIPv4: the kernel's master has no source address there, and IPVS sees no markers of IPv4. A failover
// is as quick as ever, and preempt waits for the connections that began while the director was away.
func TestStreamWithoutIPv4(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for i, l := range c.Directors {
		l.Host.DelAddr("eth0", fmt.Sprintf("192.168.0.%d/24", 111+i))
		c.Nodes[i].Run(farm.Binary(), "realserver", "setup", "--method", "dr", "--vip", farm.VIP6)
		c.Nodes[i].QuietServer(":9")
	}
	one, two := c.Directors[0], c.Directors[1]
	for i, l := range c.Directors {
		l.Start(scenario.InIPv6(c.Head(i, farm.Witnessed)) + "preempt = true\npreempt_delay = \"1s\"\n" + scenario.OnBothNodes("quiet", `address = "[fd00::105]:9"`))
	}
	isActive := func(l *farm.Director) func() bool { return func() bool { return l.Status().Active } }
	lab.Eventually(t, "loadb1 is active, and loadb2 has all connections", func() bool { return isActive(one)() && two.HasAllConnections() })
	one.Host.Cut()
	lab.Eventually(t, "loadb2 takes over", isActive(two))
	time.Sleep(10 * time.Second)
	resting := c.Client.Rest(10, "[fd00::105]:9")
	undo := scenario.DropStream(one)
	one.Host.Heal()
	time.Sleep(20 * time.Second)
	if isActive(one)() {
		t.Error("loadb1 preempts without the connections")
	}
	undo()
	lab.Eventually(t, "loadb1 preempts", isActive(one))
	lab.Eventually(t, "loadb2 has all connections", two.HasAllConnections)
	young := c.Client.Rest(3, "[fd00::105]:9")
	scenario.ForceFailover(c, "loadb2")
	scenario.AtMostBroken(t, "preempt", resting, 0)
	scenario.AtMostBroken(t, "failover", young, 0)
	if strings.Contains(one.Proc.Output()+two.Proc.Output(), "sync is impaired") {
		t.Error("a director has had a problem with its kernel")
	}
}

// TestWholeTableWhileEntriesExpire: the kernel's list skips entries when others expire during the read.
func TestWholeTableWhileEntriesExpire(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(scenario.WithMulticast + scenario.OnBothNodes("web", `address = "192.168.0.105:80"`) + scenario.OnBothNodes("echo", scenario.EchoService))
	active, standby := c.Directors[0], c.Directors[1]
	c.Client.FillTables(netip.MustParseAddrPort(farm.VIP4+":80"), netip.MustParseAddrPort(scenario.Web1+":80"), func() bool { return true }) // 10,000
	time.Sleep(time.Second)
	standby.Stop()
	standby.Host.ForgetIPVS()
	want, _ := active.Connections("web")
	done := make(chan struct{})
	defer close(done)
	go c.Client.ChurnTables("192.168.0.105:7", "192.168.0.101:7", done)
	time.Sleep(2 * time.Second)
	standby.Launch()
	lab.Eventually(t, "the standby has all connections", standby.HasAllConnections)
	if got, _ := standby.Connections("web"); got != want {
		t.Errorf("the standby says that it has all, and has %d of %d", got, want)
	}
}
