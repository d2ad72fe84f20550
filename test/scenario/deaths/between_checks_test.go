package deaths

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// awaitServer waits until a server answers a request that begins from now on.
func awaitServer(t *testing.T, load *lab.Load, server string, limit time.Duration) {
	t.Helper()
	since := time.Now()
	lab.Within(t, limit, server+" answers", func() bool { return load.Since(since, server) > 0 })
}

func TestDeathWithEachScheduler(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.Host.Run("iptables", "-t", "mangle", "-A", "PREROUTING", "-d", farm.VIP4, "-j", "MARK", "--set-mark", "7")
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	for i, keys := range []string{
		`scheduler = "wlc"`,
		"scheduler = \"sh\"\nscheduler_flags = [\"sh-fallback\"]",
		"scheduler = \"sh\"\nquiescent = false",
		"scheduler = \"mh\"\nscheduler_flags = [\"mh-port\"]\nquiescent = false",
		"scheduler = \"rr\"\nfwmark = 7\nfamily = \"ipv4\"",
	} {
		t.Log(keys)
		file := scenario.PairFile(keys+"\ncheck = { type = \"connect\", port = 80, interval = \"1000h\" }", false)
		if i == 0 {
			f.StartReady(file)
		} else {
			f.Reload(file)
		}
		lab.Eventually(t, "the reload is in the kernel", func() bool {
			return strings.Contains(farm.ReadTable(t, f.Host), "-a -f 7") == strings.Contains(keys, "fwmark") && scenario.AllServe(f)
		})
		scenario.KillAndCut(t, f, webs, "http://192.168.0.105/")
		time.Sleep(31 * time.Second) // the servers get a new budget of SYNs
	}
}

func TestDeathWithEachMethod(t *testing.T) {
	for _, m := range []struct {
		method, vip string
	}{{"nat", farm.VIP4}, {"nat", farm.VIP6}, {"dr", farm.VIP6}, {"tun", farm.VIP4}} {
		t.Run(m.method+" "+m.vip, func(t *testing.T) {
			f := farm.New(t, 2)
			webs := f.StartWebs()
			if m.method == "nat" {
				f.RouteForNAT()
			} else {
				f.SetUpNodes(m.method, m.vip)
			}
			f.StartReady(scenario.PairFile(fmt.Sprintf("scheduler = \"rr\"\nforward = %q\n%s", m.method, scenario.Rarely), m.vip == farm.VIP6))
			scenario.KillAndCut(t, f, webs, "http://"+scenario.Target(m.vip, 80)+"/")
		})
	}
}

// TestSuspensionIsSafe has a real server that drops only SYNs, like one whose queue is full.
func TestSuspensionIsSafe(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	for _, h := range f.Nodes {
		h.Echo("tcp", ":7", h.Name)
	}
	file := func(keys string) string {
		return strings.Replace(scenario.PairFile("scheduler = \"rr\"\nquiescent = false\npersistence = \"0s\"\n"+scenario.Rarely+keys, false), ":80", ":7", 1)
	}
	syns := func(op string, nodes ...int) {
		for _, i := range nodes {
			f.Nodes[i].Run("iptables", op, "INPUT", "-p", "tcp", "--syn", "-j", "DROP")
		}
	}
	weights := func(what string, one, two uint32) {
		t.Helper()
		time.Sleep(1500 * time.Millisecond)
		s := f.Status()
		a, b := farm.FindReal(s, "web", scenario.Web1+":7"), farm.FindReal(s, "web", scenario.Web2+":7")
		if a.Weight != one || b.Weight != two || a.State != status.StateUp || !a.InKernel || s.Virtuals[0].Fallback {
			t.Errorf("%s: want weights %d and %d, without a verdict or the fallback: %+v", what, one, two, s.Virtuals[0])
		}
		if got := strings.HasPrefix(a.WeightReason, "suspended, it accepts no connections"); got != (one == 0) || a.Suspended != got {
			t.Errorf("%s: the reason is %q, suspended is %t", what, a.WeightReason, a.Suspended)
		}
	}
	f.StartReady(file(scenario.SorryKey))
	holds := []*lab.Hold{f.Client.Hold("tcp", farm.VIP4+":7"), f.Client.Hold("tcp", farm.VIP4+":7")}
	f.Client.Load("tcp://"+farm.VIP4+":7", lab.Every(50*time.Millisecond))

	syns("-A", 0)
	weights("one is silent", 0, 1)
	syns("-A", 1)
	weights("the last one is silent, too", 1, 1)
	syns("-D", 0, 1)
	weights("both answer", 1, 1)

	f.WantExit(0, "drain", scenario.Web2)
	syns("-A", 0)
	weights("the other one drains", 1, 0)
	syns("-D", 0)
	f.WantExit(0, "enable", scenario.Web2)

	f.DirectorKeys = "watch_between_checks = false"
	f.Reload(file(""))
	syns("-A", 0)
	weights("turned off", 1, 1)
	for _, h := range holds {
		if r := h.Stop(); r.Broken != nil || r.Silence > time.Second {
			t.Errorf("an established connection: %v", r)
		}
	}
}

// TestHealthyServersAreLeftAlone counts what healthy real servers see of the director.
func TestHealthyServersAreLeftAlone(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	var accepted atomic.Int32
	for i, h := range f.Nodes {
		// The second one listens only on the VIP, so it refuses the director's own handshakes.
		l, err := h.Listen("tcp", []string{":81", farm.VIP4 + ":81"}[i])
		if err != nil {
			t.Fatal(err)
		}
		open := make(chan net.Conn, 100)
		t.Cleanup(func() { l.Close() })
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				accepted.Add(1)
				open <- c
			}
		}()
	}
	other := strings.NewReplacer(":80", ":81", `"web"`, `"other"`).Replace(scenario.PairFile("scheduler = \"rr\"\ncheck = { type = \"ping\" }", false))
	f.StartReady(scenario.PairFile("scheduler = \"rr\"\n"+scenario.Rarely, false) + other)
	time.Sleep(time.Second)

	director := netip.MustParseAddr("192.168.0.103")
	packets := f.Nodes[0].Capture(func(b []byte) bool { // TCP over IPv4
		return len(b) > 34 && b[12] == 8 && b[13] == 0 && b[23] == syscall.IPPROTO_TCP && netip.AddrFrom4([4]byte(b[26:])) == director
	})
	load := f.Client.Load("http://192.168.0.105/")
	time.Sleep(3 * time.Second)
	scenario.NoneFailed(t, load.Stop())
	if n := len(packets.Stop()); n > 0 {
		t.Errorf("short connections: the director sent %d packets of its own", n)
	}

	const idle = 10
	for range idle {
		c, err := f.Client.Dial("tcp", farm.VIP4+":81", time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		time.Sleep(300 * time.Millisecond)
	}
	if n := accepted.Load(); n != idle {
		t.Errorf("long connections: the servers accepted %d, want those of the %d clients", n, idle)
	}

	stop := scenario.SendSYNs(t, f.Client, 1024, time.Millisecond, true)
	time.Sleep(3 * time.Second)
	stop()
	if log := f.Proc.Output(); strings.Contains(log, scenario.Unresponsive) {
		t.Errorf("a healthy server was suspended:\n%s", log)
	}
}

// TestReturnAfterVerdict has real servers that their checks took out, with the default interval.
func TestReturnAfterVerdict(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.StartReady(scenario.PairFile(fmt.Sprintf("scheduler = \"rr\"\ncheck = { type = \"http\", request = %q }", farm.TestPage), false))
	f.Client.Load("http://"+farm.VIP4, lab.Every(time.Second))
	for _, c := range []struct {
		name       string
		fail, mend func()
	}{
		{"refused", webs[0].Close, webs[0].Reopen},
		{"status 503", func() { scenario.FailChecks(webs[0]) }, func() { scenario.PassChecks(webs[0]) }},
		{"silent", func() { f.Nodes[0].Run("iptables", "-A", "INPUT", "-j", "DROP") }, func() { f.Nodes[0].Run("iptables", "-F") }},
	} {
		c.fail()
		f.AwaitState("web", scenario.Web1+":80", status.StateDown)
		time.Sleep(6500 * time.Millisecond) // a silent server's next check hangs now
		c.mend()
		lab.Within(t, defaultInterval, c.name+": the server has its weight again", func() bool { return scenario.AllServe(f) })
	}
}

// TestDeathInACluster kills a real server behind an address that all directors have, and after a failover.
func TestDeathInACluster(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	c := farm.ClusterOf(f, 2)
	c.SetUpNodes("dr", farm.VIP4, scenario.EdgeVIP)
	for i, l := range c.Directors {
		head := c.Head(i, farm.Witnessed)
		edge := scenario.PairFile("scheduler = \"mh\"\nscheduler_flags = [\"mh-port\", \"mh-fallback\"]\n"+scenario.Rarely, false)
		l.Start(head + scenario.PairFile("scheduler = \"rr\"\n"+scenario.Rarely, false) + strings.NewReplacer(farm.VIP4, scenario.EdgeVIP, `"web"`, `"edge"`).Replace(edge) +
			fmt.Sprintf("[[group]]\nname = \"edge\"\nvips = [%q]\nholders = \"all\"\n", scenario.EdgeVIP))
	}
	lab.Eventually(t, "both are ready, and one is active", func() bool {
		return c.Directors[0].Status().Ready && c.Directors[1].Status().Ready && (c.Directors[0].HoldsVIP() || c.Directors[1].HoldsVIP())
	})
	kill := func(what, vip string) {
		t.Helper()
		load := f.Client.Load("http://" + vip + "/")
		awaitServer(t, load, "web1", 5*time.Second)
		began := time.Now()
		webs[0].Close()
		time.Sleep(time.Second)
		r := load.Between(began, time.Now())
		if r.OK == 0 || load.Since(began.Add(scenario.RefusedLimit), "web1") > 0 {
			t.Errorf("%s: want only web2 to serve: %v", what, r)
		}
		// The server can be suspended before the hash has sent it a client.
		if n := len(r.Failed); n > 0 && r.Failed[n-1].Time.Sub(r.Failed[0].Time) > scenario.RefusedLimit {
			t.Errorf("%s: want failures for at most %s: %v", what, scenario.RefusedLimit, r)
		}
		webs[0].Reopen()
		awaitServer(t, load, "web1", time.Second)
		load.Stop()
	}
	for _, l := range c.Directors {
		scenario.RouteEdge(c, l)
		kill("holders = all, through "+l.Name, scenario.EdgeVIP)
	}
	active, standby := c.Directors[0], c.Directors[1]
	if standby.HoldsVIP() {
		active, standby = standby, active
	}
	active.Host.Cut()
	lab.Eventually(t, standby.Name+" has the address", standby.HoldsVIP)
	kill("after a failover", farm.VIP4)
}

// TestDeathWithLdirectordFile wants the lines of ldirectord's log, and so its mail, only after failurecount checks.
func TestDeathWithLdirectordFile(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.Host.Private("/var/lib/ipvsd")
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	log := f.Path("log")
	file := f.Save("web.cf", fmt.Sprintf("quiescent=yes\ncheckinterval=2\nfailurecount=3\nlogfile=%q\n"+
		"virtual=%s:80\n\tchecktype=connect\n\treal=%s gate\n\treal=%s gate\n", log, farm.VIP4, scenario.Web1, scenario.Web2))
	f.Launch("-c", file)
	lab.Eventually(t, "both serve", func() bool { return scenario.AllServe(f) })
	f.Client.Load("http://"+farm.VIP4+"/", lab.Every(100*time.Millisecond))
	outage := func(lasts time.Duration, suspended bool, lines int) {
		t.Helper()
		webs[0].Close()
		time.Sleep(time.Second)
		if scenario.AllServe(f) == suspended {
			t.Errorf("want suspended = %t:\n%s", suspended, f.Table())
		}
		time.Sleep(lasts - time.Second)
		webs[0].Reopen()
		time.Sleep(3 * time.Second)
		text, _ := os.ReadFile(log)
		if strings.Count(string(text), "Quiescent real") != lines || strings.Count(string(text), "Restored real") != lines || !scenario.AllServe(f) {
			t.Errorf("after an outage of %s, want each line %d times:\n%s", lasts, lines, text)
		}
	}
	outage(time.Second, true, 0)
	outage(7*time.Second, true, 1)

	f.Save("web.cf.toml", "[director]\nwatch_between_checks = false\n")
	f.Host.Run("ipvsadm", "-e", "-t", farm.VIP4+":80", "-r", scenario.Web2, "-g", "-w", "0")
	time.Sleep(5 * time.Second)
	f.AwaitTable(scenario.RealLine(scenario.Web2, 0))
	f.Proc.Signal(syscall.SIGHUP)
	f.AwaitTable(scenario.RealLine(scenario.Web2, 1))
	if err := os.Truncate(log, 0); err != nil {
		t.Fatal(err)
	}
	outage(time.Second, false, 0)
}

// TestLossKeepsHealthyServers loses 20 % of the director's packets in each direction, and stops its process again and again,
// while clients open connections that never end. `make soak-loss` runs it for an hour.
func TestLossKeepsHealthyServers(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.StartReady(scenario.PairFile("scheduler = \"rr\"\ncheck = { type = \"connect\", fall = 10 }", false))
	f.Client.Run("iptables", "-A", "OUTPUT", "-p", "tcp", "--tcp-flags", "RST", "RST", "-j", "DROP")
	f.Nodes[0].Run("iptables", "-A", "INPUT", "-s", "192.168.0.103", "-p", "icmp") // only counts
	f.Host.LossIn(20)
	f.Host.LossOut(20)
	defer scenario.SendSYNs(t, f.Client, 1024, 50*time.Millisecond, true)()
	began := time.Now()
	const step = 100 * time.Millisecond
	var suspended, longest time.Duration // of the time in which the process runs
	for time.Since(began).Minutes() < *scenario.LossMinutes {
		for range rand.N(20) {
			time.Sleep(step)
			if suspended += step; scenario.AllServe(f) {
				suspended = 0
			}
			longest = max(longest, suspended)
		}
		f.Proc.Signal(syscall.SIGSTOP)
		time.Sleep(rand.N(1500 * time.Millisecond))
		f.Proc.Signal(syscall.SIGCONT)
	}
	log := f.Proc.Output()
	t.Logf("%d suspensions, the longest for %v", strings.Count(log, scenario.Unresponsive), longest)
	if longest > time.Second {
		t.Errorf("a healthy server had weight 0 for %v, want at most 1 s:\n%s", longest, log)
	}
	if strings.Contains(log, "real server is down") {
		t.Fatalf("a healthy server was taken out:\n%s", log)
	}
	var attempts int
	_, _ = fmt.Sscan(f.Nodes[0].Run("iptables", "-nvxL", "INPUT", "1"), &attempts)
	t.Logf("in %v, web1 got %d of the director's pings", time.Since(began), attempts)
	if attempts < int(time.Since(began).Seconds()/2) {
		t.Error("the director has hardly suspected web1")
	}
	f.Nodes[0].Cut()
	lab.Within(t, 2*time.Second, "a dead server is noticed all the same", func() bool { return !scenario.AllServe(f) })
}

// TestRollingRestart restarts one server after the other. The first one needs its last SYN to return in time.
func TestRollingRestart(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.StartReady(scenario.PairFile("scheduler = \"rr\"\ncheck = { type = \"connect\", interval = \"15s\" }", false))
	time.Sleep(32 * time.Second)
	load := f.Client.Load("http://192.168.0.105/")
	time.Sleep(time.Second)
	webs[0].Close()
	lab.Eventually(t, "web1 has weight 0", func() bool { return !scenario.AllServe(f) })
	webs[0].Reopen()
	time.Sleep(3 * time.Second)
	began := time.Now()
	webs[1].Close()
	time.Sleep(4 * time.Second)
	load.Stop()
	if r := load.Between(began.Add(time.Second), time.Now()); len(r.Failed) > 0 || r.OK == 0 {
		t.Errorf("a second after web2 has stopped: %v", r)
	}
}
