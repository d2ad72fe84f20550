package monitoring

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// servedFarm is a farm with one virtual service "web" and two real servers, whose checks ask their own addresses.
type servedFarm struct {
	*farm.Farm
	ipv6 bool
	vip  string
}

// newServedFarm starts the director. selector has the keys that select the packets; "": the VIP and port 80.
func newServedFarm(t *testing.T, method string, ipv6 bool, selector string) *servedFarm {
	t.Helper()
	f := &servedFarm{Farm: farm.New(t, 2), ipv6: ipv6, vip: farm.VIP4}
	if ipv6 {
		f.vip = farm.VIP6
	}
	f.StartWebs()
	if method == "nat" {
		f.RouteForNAT()
	} else {
		f.SetUpNodes(method, f.vip)
	}
	if selector == "" {
		selector = fmt.Sprintf("[[virtual]]\naddress = %q", scenario.Target(f.vip, 80))
	}
	address := func(i int) string { return netip.MustParseAddrPort(f.Node(i, ipv6)).Addr().String() }
	f.StartReady(fmt.Sprintf("%s\nname = \"web\"\nscheduler = \"rr\"\nforward = %q\nreal = [{ address = %q }, { address = %q }]\n"+
		"check = { type = \"connect\", port = 80, interval = \"5s\" }\n", selector, method, address(0), address(1)))
	return f
}

func (f *servedFarm) url() string { return "http://" + scenario.Target(f.vip, 80) + "/" }

func (f *servedFarm) iptables(h *lab.Host, rule string) {
	f.T.Helper()
	program := "iptables"
	if f.ipv6 {
		program = "ip6tables"
	}
	h.Run(append([]string{program}, strings.Fields(rule)...)...)
}

// awaitClientFailure waits until the clients of the first virtual service fail on exactly these real servers.
func awaitClientFailure(f *farm.Farm, reason string, reals ...string) {
	f.T.Helper()
	began := time.Now()
	var got *status.ClientFailure
	if !scenario.Poll(scenario.NoticeWithin, func() bool {
		got = f.Status().Virtuals[0].ClientsFail
		return got != nil && slices.Equal(got.Reals, reals) && strings.Contains(got.Reason, reason)
	}) {
		f.T.Fatalf("want clients to fail on %v because %q, got %+v", reals, reason, got)
	}
	f.T.Logf("noticed after %v: %s", time.Since(began).Round(100*time.Millisecond), got.Reason)
}

// awaitGreen waits until clients no longer fail, and checks that the status has no other problem.
func awaitGreen(f *farm.Farm) {
	f.T.Helper()
	if !scenario.Poll(scenario.NoticeWithin, func() bool { s := f.Status(); return s.Virtuals[0].ClientsFail == nil && !hasDoctorError(s) }) {
		f.T.Fatalf("the clients are served again, but: %+v, %+v", f.Status().Virtuals[0].ClientsFail, f.Status().Doctor)
	}
	f.WantExit(0, "status")
}

// TestClientsFailByNAT has real servers whose answers bypass the director. Everything that an operator looks at says so.
func TestClientsFailByNAT(t *testing.T) {
	f := newServedFarm(t, "nat", false, "")
	for _, h := range f.Nodes {
		h.Run("ip", "route", "flush", "table", "100")
	}
	load := f.Client.Load(f.url(), lab.Every(200*time.Millisecond))
	awaitClientFailure(f.Farm, "no replies come back", f.Node(0, false), f.Node(1, false))
	if r := load.Report(); r.OK > 0 {
		t.Errorf("clients are served: %v", r)
	}
	for _, tt := range []struct {
		args, want string
		code       int
	}{
		{"status", "Problems:\n  web: clients fail: ", 2},
		{"status", "make it the gateway of the real servers, or set snat", 2},
		{"status --json", `"clients_fail"`, 2},
		{"explain", "Clients of web have failed since", 0},
		{"explain 192.168.0.101", "set snat", 0},
	} {
		scenario.Says(t, f.WantExit(tt.code, strings.Fields(tt.args)...), tt.want)
	}
	page, err := f.Host.Get("http://127.0.0.1:9117/metrics", time.Second)
	if !strings.Contains(page, `ipvsd_virtual_clients_failing{virtual="web"} 1`) {
		t.Errorf("the metric is not 1: %v\n%s", err, page)
	}
	for _, h := range f.Nodes {
		h.Run("ip", "route", "add", "192.168.0.1/32", "via", "192.168.0.103", "table", "100")
	}
	awaitGreen(f.Farm)
	if log := f.Proc.Output(); strings.Count(log, `msg="clients fail"`) != 1 || strings.Count(log, `msg="clients no longer fail"`) != 1 {
		t.Error("want one log line for the start and one for the end")
	}
}

// TestClientsFail breaks the way of the clients, but not that of the checks, and repairs it.
func TestClientsFail(t *testing.T) {
	const incomplete, unscheduled = "handshake doesn't complete", "IPVS gets none"
	type fault func(f *servedFarm) (repair func())
	// firewall adds a rule on the director (-1) or on a real server.
	firewall := func(node int, rule string) fault {
		return func(f *servedFarm) func() {
			h := f.Host
			if node >= 0 {
				h = f.Nodes[node]
			}
			rule := strings.ReplaceAll(rule, "VIP", f.vip)
			f.iptables(h, "-I "+rule)
			return func() { f.iptables(h, "-D "+rule) }
		}
	}
	noVIP := func(f *servedFarm) func() {
		f.Nodes[0].Run("ip", "address", "flush", "to", f.vip)
		return func() { f.Nodes[0].Run(farm.Binary(), "realserver", "setup", "--vip", f.vip) }
	}
	closedAtVIP := firewall(0, "INPUT -d VIP -p tcp -j DROP")
	frozen := func(f *servedFarm) func() {
		f.Host.SetSysctl("net.ipv4.vs.run_estimation", "0")
		return closedAtVIP(f)
	}
	noWayBack := func(f *servedFarm) func() {
		client := f.Client.Addr(map[bool]string{false: "4", true: "6"}[f.ipv6]).String()
		f.Nodes[1].Run("ip", "route", "add", "blackhole", client)
		return func() { f.Nodes[1].Run("ip", "route", "del", "blackhole", client) }
	}
	const mark = "[[vip]]\naddress = \"192.168.0.105\"\ninterface = \"eth0\"\n[[virtual]]\nfwmark = 7\nfamily = \"ipv4\""
	for _, tt := range []struct {
		name, method, selector string
		ipv6                   bool
		every, patience        time.Duration
		hurt                   fault
		reason                 string
		reals                  []int
	}{
		{"few impatient clients", "dr", "", false, time.Second, 300 * time.Millisecond, closedAtVIP, incomplete, []int{0}},
		{"frozen counters", "dr", "", false, 500 * time.Millisecond, time.Second, frozen, incomplete, []int{0}},
		{
			"one refuses on the VIP", "dr", "", true, 100 * time.Millisecond, time.Second,
			firewall(1, "INPUT -d VIP -p tcp -j REJECT --reject-with tcp-reset"), incomplete,
			[]int{1},
		},
		{"one has no way back, patient clients", "tun", "", true, time.Second, 5 * time.Second, noWayBack, incomplete, []int{1}},
		{"firewall mark", "dr", mark, false, 500 * time.Millisecond, time.Second, noVIP, incomplete, []int{0}},
		{
			"the mark is lost", "dr", mark, false, 500 * time.Millisecond, time.Second,
			firewall(-1, "PREROUTING -t mangle -j ACCEPT"), unscheduled, nil,
		},
		{
			"only the SYN passes", "dr", "", false, 500 * time.Millisecond, time.Second,
			firewall(-1, "INPUT -d VIP -p tcp ! --syn -j DROP"), incomplete,
			[]int{0, 1},
		},
		{"the port is closed", "dr", "", false, time.Second, time.Second, firewall(-1, "INPUT -d VIP -p tcp -j DROP"), unscheduled, nil},
		{"answers are dropped", "nat", "", true, time.Second, time.Second, firewall(-1, "FORWARD -j DROP"), "no replies", []int{0, 1}},
		{
			"one refuses clients", "nat", "", false, 200 * time.Millisecond, time.Second,
			firewall(0, "INPUT -s 192.168.0.1 -p tcp -j REJECT --reject-with tcp-reset"), "refused",
			[]int{0},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newServedFarm(t, tt.method, tt.ipv6, tt.selector)
			if tt.selector == mark {
				f.iptables(f.Host, "-t mangle -A PREROUTING -d "+farm.VIP4+" -j MARK --set-mark 7")
			}
			load := f.Client.Load(f.url(), lab.Every(tt.every), lab.Deadline(tt.patience))
			time.Sleep(3 * time.Second)
			scenario.NoneFailed(t, load.Report())
			repair := tt.hurt(f)
			var reals []string
			for _, i := range tt.reals {
				reals = append(reals, f.Status().Virtuals[0].Reals[i].Address)
			}
			awaitClientFailure(f.Farm, tt.reason, reals...)
			if r := load.Report(); len(r.Failed) == 0 {
				t.Errorf("no client has failed: %v", r)
			}
			repair()
			awaitGreen(f.Farm)
		})
	}
}

// fillTable gives the first real server more connections than the director reads.
func (f *servedFarm) fillTable() {
	f.Host.Run("ipvsadm", "--start-daemon", "backup", "--syncid", "1", "--mcast-interface", "eth0")
	f.Client.FillTables(netip.MustParseAddrPort(farm.VIP4+":80"), netip.MustParseAddrPort(f.Node(0, false)), func() bool {
		return farm.FindReal(f.Status(), "web", f.Node(0, false)).Active > 100_000
	})
}

func TestClientsFailInLargeTable(t *testing.T) {
	f := newServedFarm(t, "dr", false, "")
	f.fillTable()
	load := f.Client.Load(f.url(), lab.Every(100*time.Millisecond))
	time.Sleep(3 * time.Second)
	load.Stop() // with dr, a request that is on its way can hide the failure: see exceptions.go of package farm
	f.iptables(f.Nodes[0], "-I INPUT -d "+farm.VIP4+" -p tcp -j DROP")
	f.Client.Load(f.url(), lab.Every(100*time.Millisecond))
	awaitClientFailure(f.Farm, "handshake", f.Node(0, false))
	f.iptables(f.Nodes[0], "-F")
	awaitGreen(f.Farm)
}

// TestRetransmissionsHideNoNATFailure has a large table, and older connections that keep sending after the replies have stopped.
func TestRetransmissionsHideNoNATFailure(t *testing.T) {
	f := newServedFarm(t, "nat", false, "")
	f.fillTable()
	var older []net.Conn
	for range 30 {
		c, err := f.Client.Dial("tcp", farm.VIP4+":80", time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		older = append(older, c)
	}
	load := f.Client.Load(f.url(), lab.Every(100*time.Millisecond))
	time.Sleep(scenario.NoticeWithin)
	scenario.NoneFailed(t, load.Report())
	if strings.Contains(f.Proc.Output(), "clients fail") {
		t.Error("the log says that clients fail while they are served")
	}

	f.iptables(f.Host, "-I FORWARD -j DROP")
	for i, c := range older {
		time.AfterFunc(time.Duration(i)*scenario.NoticeWithin/30, func() { fmt.Fprintf(c, "GET /%0400d HTTP/1.1\r\n", i) })
	}
	awaitClientFailure(f.Farm, "no replies", f.Node(0, false), f.Node(1, false))
	f.iptables(f.Host, "-F")
	awaitGreen(f.Farm)
}

// TestFloodHidesNoFailure sends more bare SYNs to another port than the buffer of a packet socket holds.
func TestFloodHidesNoFailure(t *testing.T) {
	f := newServedFarm(t, "dr", false, "")
	const perSecond = 5000
	flood := lab.Flood{
		Via: f.Host.MAC(), To: netip.MustParseAddrPort(farm.VIP4 + ":81"), Flags: lab.SYN, N: 1000, Packets: 20 * perSecond, PerSecond: perSecond,
	}
	var flooding sync.WaitGroup
	defer flooding.Wait()
	flooding.Go(func() { f.Client.Flood(flood) })
	load := f.Client.Load(f.url(), lab.Every(400*time.Millisecond))
	time.Sleep(5 * time.Second)
	scenario.NoneFailed(t, load.Report())
	f.Nodes[0].Run("ip", "address", "flush", "to", f.vip)
	f.Nodes[1].Run("ip", "address", "flush", "to", f.vip)
	awaitClientFailure(f.Farm, "handshake", f.Node(0, false), f.Node(1, false))
}

// TestUDPClientsFail has a service that has answered, and one that never does.
func TestUDPClientsFail(t *testing.T) {
	f := farm.New(t, 1)
	f.RouteForNAT()
	f.Nodes[0].Echo("udp", "192.168.0.101:7", "web1")
	syslog, err := f.Nodes[0].ListenPacket("udp", ":514")
	if err != nil {
		t.Fatal(err)
	}
	defer syslog.Close()
	const service = "[[virtual]]\naddress = \"192.168.0.105:%d\"\nprotocol = \"udp\"\nforward = \"nat\"\n" +
		"real = [{ address = \"192.168.0.101\" }]\n"
	f.StartReady(fmt.Sprintf(service, 7) + fmt.Sprintf(service, 514))
	load := f.Client.Load("udp://192.168.0.105:7", lab.Every(200*time.Millisecond))
	f.Client.Load("udp://192.168.0.105:514", lab.Every(200*time.Millisecond))
	time.Sleep(6 * time.Second)
	scenario.NoneFailed(t, load.Report())
	f.Host.Run("iptables", "-I", "FORWARD", "-j", "DROP")
	awaitClientFailure(f, "no replies", "192.168.0.101:7")
	f.Host.Run("iptables", "-F")
	awaitGreen(f)
	if strings.Count(f.Proc.Output(), `msg="clients fail"`) != 1 {
		t.Error("want only the service that answers in the log")
	}
}

// TestNoiseIsNoFailure sends what looks like failing clients in the kernel's counters. The log never says that they fail.
func TestNoiseIsNoFailure(t *testing.T) {
	f := newServedFarm(t, "dr", false, "")
	noise := f.Net.Host("noise", "192.168.0.2/24")
	during := func(what string, stop func()) {
		t.Helper()
		before := f.Status().Virtuals[0].Counters.Connections
		time.Sleep(scenario.NoticeWithin)
		stop()
		if n := f.Status().Virtuals[0].Counters.Connections - before; n < 10 || strings.Contains(f.Proc.Output(), "clients fail") {
			t.Fatalf("%s, %d connections: want 10 or more, and no failure in the log", what, n)
		}
	}
	// dial connects every second, and closes the connections at once or at the end.
	dial := func(keep bool) (stop func()) {
		end := make(chan struct{})
		go func() {
			for {
				if c, err := noise.Dial("tcp", farm.VIP4+":80", time.Second); err == nil && keep {
					defer c.Close()
				} else if err == nil {
					c.Close()
				}
				select {
				case <-end:
					return
				case <-time.After(time.Second):
				}
			}
		}()
		return func() { close(end) }
	}
	during("quiet connections", dial(true))
	during("connect scan", dial(false))
	during("SYN scan", scenario.SendSYNs(t, noise, 1000, 200*time.Millisecond, false))
	during("SYN scan with options", scenario.SendSYNs(t, noise, 2000, 200*time.Millisecond, true))
	noise.Run("iptables", "-I", "INPUT", "-p", "tcp", "-j", "DROP")
	load := f.Client.Load(f.url(), lab.Every(time.Second))
	during("SYN flood", scenario.SendSYNs(t, noise, 3000, 50*time.Millisecond, false))
	during("SYN flood with options", scenario.SendSYNs(t, noise, 4000, 50*time.Millisecond, true))
	during("SYN flood beyond the socket's buffer", scenario.SendSYNs(t, noise, 5000, 2*time.Millisecond, true))
	scenario.NoneFailed(t, load.Stop())
}

// awaitProblem waits until `ipvsd status` lists a problem with all these words; without words, until it lists none.
func awaitProblem(d *farm.Director, isRed func(status.Status) bool, words ...string) {
	t := d.T
	t.Helper()
	began := time.Now()
	scenario.Poll(scenario.NoticeWithin, func() bool { return isRed(d.Status()) == (len(words) > 0) })
	out, code := d.Try("status")
	_, problems, _ := strings.Cut(out, "Problems:")
	if (code == 2) != (len(words) > 0) || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(problems, w) }) {
		t.Fatalf("%s: exit %d, want problems with %q:\n%s", d.Name, code, words, out)
	}
	t.Logf("%s after %v: %q", d.Name, time.Since(began).Round(100*time.Millisecond), problems)
}

func hasDoctorError(s status.Status) bool { return s.Doctor != nil && s.Doctor.Error != "" }

// TestSecondMachineAnswers has a director with two interfaces in the network, which is no conflict. Then a real server
// loses its ARP settings, and a foreign machine gets the IPv6 VIP.
func TestSecondMachineAnswers(t *testing.T) {
	f := newServedFarm(t, "dr", false, "[[vip]]\naddress = \"fd00::105\"\ninterface = \"eth0\"\n[[virtual]]\naddress = \"192.168.0.105:80\"")
	f.Host.Attach("lan", "eth1", "192.168.7.1/24")
	time.Sleep(scenario.NoticeWithin)
	if strings.Contains(f.Proc.Output(), "another machine") {
		t.Error("the director's second interface counts as another machine")
	}
	for _, key := range []string{"all", "eth0"} {
		f.Nodes[0].SetSysctl("net.ipv4.conf."+key+".arp_ignore", "0")
	}
	awaitProblem(f.Director, scenario.HasConflict, "address 192.168.0.105/32: another machine",
		"192.168.0.101 ("+f.Nodes[0].MAC().String())
	f.Nodes[0].SetSysctl("net.ipv4.conf.all.arp_ignore", "1")
	awaitProblem(f.Director, scenario.HasConflict)

	foreign := f.Net.Host("foreign", farm.VIP6+"/64")
	misled := f.Client.Capture(func(frame []byte) bool {
		return lab.UnsolicitedNA(netip.MustParseAddr(farm.VIP6))(frame) && slices.Equal(frame[6:12], foreign.MAC())
	})
	awaitProblem(f.Director, scenario.HasConflict, "address fd00::105/128: another machine", foreign.MAC().String())
	if n := len(misled.Stop()); n > 0 {
		t.Errorf("the director's questions made the foreign machine announce the VIP %d times", n)
	}
	foreign.Cut()
	awaitProblem(f.Director, scenario.HasConflict)
}

// TestClusterProblems has a failover and a SYN flood, which are no problems, and then a foreign machine with the VIP and a
// standby whose firewall drops the connection sync.
func TestClusterProblems(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	failover := func(to *farm.Director, flags ...string) string {
		t.Helper()
		out, code := to.Try(append([]string{"failover", "--to", to.Name}, flags...)...)
		if code != 0 {
			t.Fatalf("failover: exit %d\n%s", code, out)
		}
		return out
	}
	one, two := c.Directors[0], c.Directors[1]
	unsynced := func(s status.Status) bool { return len(s.Problems) > 0 }

	noise := c.Net.Host("noise", "192.168.0.2/24")
	noise.Run("iptables", "-I", "INPUT", "-p", "tcp", "-j", "DROP")
	stop := scenario.SendSYNs(t, noise, 1000, 100*time.Millisecond, false)
	time.Sleep(11 * time.Second)
	stop()
	if unsynced(one.Status()) {
		t.Errorf("half-open connections count as not synchronized: %v", one.Status().Problems)
	}

	noise.AddAddr("eth0", farm.VIP4+"/32")
	awaitProblem(one, scenario.HasConflict, "another machine", noise.MAC().String())
	noise.Cut()
	awaitProblem(one, scenario.HasConflict)

	undo := scenario.DropStream(two)
	for _, l := range c.Directors {
		awaitProblem(l, unsynced, "loadb2 lacks connections", "TCP port")
	}
	for _, l := range c.Directors {
		out, code := l.Try("failover", "--lossless", "--force")
		if code != 1 || !strings.Contains(out, "loadb2 lacks connections") || !one.Status().Cluster.Groups[0].Active() {
			t.Errorf("failover --lossless on %s doesn't refuse: exit %d\n%s", l.Name, code, out)
		}
	}
	out := failover(two)
	if warning := strings.Index(out, "warning: connections break if loadb2"); warning < 0 || warning > strings.Index(out, "held the VIPs") {
		t.Errorf("failover doesn't warn before it moves: %s", out)
	}
	undo()
	lab.Eventually(t, "loadb1 has all connections", one.HasAllConnections)

	load := c.Client.Load("http://"+farm.VIP4+"/", lab.Every(500*time.Millisecond))
	time.Sleep(time.Second)
	if out := failover(one, "--lossless"); strings.Contains(out, "warning") {
		t.Errorf("failover warns although nothing is missing: %s", out)
	}
	time.Sleep(6 * time.Second)
	for _, l := range c.Directors {
		awaitProblem(l, unsynced)
	}
	scenario.NoneFailed(t, load.Stop())
}

// TestDoctorErrorIsProblem has a director that may not turn forwarding on. No client has come yet.
func TestDoctorErrorIsProblem(t *testing.T) {
	f := newServedFarm(t, "nat", false, "[sysctl]\nmanage = false\n[[virtual]]\naddress = \"192.168.0.105:80\"")
	awaitProblem(f.Director, hasDoctorError, "doctor: net.ipv4.ip_forward", "sysctl -w")
	f.Host.SetSysctl("net.ipv4.ip_forward", "1")
	awaitProblem(f.Director, hasDoctorError)
}
