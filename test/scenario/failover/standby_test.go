package failover

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	ipvsdcluster "github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// site has three segments: eth0 has the VIP, eth1 the real servers, and eth2 is for management and the cluster's messages.
// A router is .254 in each, and the client is behind it. The directors are .2 and .3, the real servers .11 and .12.
type site struct {
	*farm.Cluster
	router   *lab.Host
	webs     []*lab.Web
	one, two *farm.Director

	forward, reals, more string // parts of the file
}

const (
	siteVIP = "10.9.0.100"
	siteURL = "http://" + siteVIP + "/"

	slow = `profile = "relaxed"` // saves the lab's time

	// checkedElsewhere are real servers whose checks don't take the way of the clients.
	checkedElsewhere = `[{ address = "10.8.0.11", check = { address = "10.7.0.11" } }, { address = "10.8.0.12", check = { address = "10.7.0.12" } }]`
)

func newSite(t *testing.T, forward string) *site {
	f := &farm.Network{T: t, Net: lab.New(t)}
	s := &site{Cluster: &farm.Cluster{Network: f}, forward: forward}
	s.reals = `[{ address = "10.8.0.11" }, { address = "10.8.0.12" }]`
	for _, name := range []string{"vip", "servers", "manage", "outside"} {
		f.Net.Bridge(name)
	}
	machine := func(name string, n int, segments ...int) *lab.Host {
		h := f.Net.Bare(name)
		for _, i := range segments {
			h.Attach([]string{"vip", "servers", "manage"}[i], fmt.Sprint("eth", i), fmt.Sprintf("10.%d.0.%d/24", 9-i, n))
		}
		return h
	}
	s.router = machine("router", 254, 0, 1, 2).Attach("outside", "eth3", "192.0.2.1/24")
	s.router.SetSysctl("net.ipv4.ip_forward", "1")
	f.Client = f.Net.Bare("client").Attach("outside", "eth0", "192.0.2.10/24")
	f.Client.Route("default", "192.0.2.1")
	for i := range 2 {
		l := s.Add(machine(fmt.Sprint("lb", i+1), 2+i, 0, 1, 2))
		l.DirectorKeys = fmt.Sprintf("maintenance_dir = %q", maintenanceDir(l))
		l.Host.Route("default", "10.9.0.254")
		f.Nodes = append(f.Nodes, machine(fmt.Sprint("web", i+1), 11+i, 1, 2))
		f.Nodes[i].Route("default", map[string]string{"dr": "10.8.0.254", "nat": "10.8.0.100"}[forward])
	}
	if forward == "dr" {
		f.SetUpNodes("dr", siteVIP)
	} else {
		s.more = "[[vip]]\naddress = \"10.8.0.100\"\n"
	}
	s.webs, s.one, s.two = f.StartWebs(), s.Directors[0], s.Directors[1]
	s.Key = farm.NewKey(t, f.Client)
	return s
}

func (s *site) file(l *farm.Director, cluster string) string {
	return farm.ClusterTable(l.Name, s.Key, "10.7.0.2", "10.7.0.3") + cluster + fmt.Sprintf(`
[check]
type = "http"
request = %q
interval = "2s"
timeout = "1s"
fall = 2
[[virtual]]
name = "web"
address = "%s:80"
scheduler = "rr"
forward = %q
real = %s
%s
`, farm.TestPage, siteVIP, s.forward, s.reals, s.more)
}

func maintenanceDir(l *farm.Director) string { return l.Path("maintenance") }

// run starts a director with more lines of [cluster].
func (s *site) run(l *farm.Director, cluster string) {
	l.Host.Run("mkdir", "-p", maintenanceDir(l))
	l.Start(s.file(l, cluster))
}

// pair makes the first director active, and the second a standby whose opinion has settled.
func (s *site) pair(first, second string) {
	s.run(s.one, first)
	s.awaitServed()
	s.run(s.two, second)
	time.Sleep(20 * time.Second)
	s.expectHolder("at the start", s.one)
}

func (s *site) awaitServed() {
	s.T.Helper()
	lab.Eventually(s.T, "clients are served", func() bool { _, err := s.Client.Get(siteURL, time.Second); return err == nil })
}

func (s *site) has(l *farm.Director) bool { return l.Holds(siteVIP) }

func (s *site) expectHolder(when string, want *farm.Director) {
	s.T.Helper()
	time.Sleep(100 * time.Millisecond) // after a planned move, both directors have the VIP for 30 ms
	for _, l := range s.Directors {
		if s.has(l) != (l == want) {
			s.T.Fatalf("%s: %s has the VIP: %v; want it on %s", when, l.Name, s.has(l), want.Name)
		}
	}
}

// stays fails if the VIP moves in that time, or while f runs.
func (s *site) stays(when string, holder *farm.Director, d time.Duration, f ...func()) {
	s.T.Helper()
	term := holder.Group("default").Term
	for _, f := range f {
		f()
	}
	time.Sleep(d)
	s.expectHolder(when, holder)
	if now := holder.Group("default").Term; now != term {
		s.T.Fatalf("%s: the VIP has moved %d times", when, now-term)
	}
}

// command runs ipvsd under 20 requests a second, and returns what the clients got until 3 s after its end.
func (s *site) command(l *farm.Director, wantCode int, wantText string, args ...string) lab.Report {
	s.T.Helper()
	load := s.Client.Load(siteURL, lab.Every(50*time.Millisecond))
	time.Sleep(time.Second)
	s.say(l, wantCode, wantText, args...)
	time.Sleep(3 * time.Second)
	return load.Stop()
}

func (s *site) say(l *farm.Director, wantCode int, wantText string, args ...string) {
	s.T.Helper()
	out, code := l.Try(args...)
	s.T.Logf("%s: ipvsd %s: exit status %d\n%s", l.Name, strings.Join(args, " "), code, out)
	if code != wantCode || !strings.Contains(out, wantText) {
		s.T.Fatalf("want exit status %d and %q", wantCode, wantText)
	}
}

// expectVerdict checks what both directors say about one of them, and that they have the problem only with "no".
func (s *site) expectVerdict(of *farm.Director, value, reason string) {
	s.T.Helper()
	for _, l := range s.Directors {
		st := l.Status()
		i := slices.IndexFunc(st.Cluster.Members, func(m ipvsdcluster.Member) bool { return m.Name == of.Name })
		if w := st.Cluster.Members[i].WouldServe[0]; w.Value != value || !strings.Contains(w.Reason, reason) {
			s.T.Fatalf("%s says about %s: %+v; want %s, %q", l.Name, of.Name, w, value, reason)
		}
		alarm := slices.ContainsFunc(st.Problems, func(p status.Problem) bool { return p.Code == "would_not_serve" && p.Director == of.Name })
		if alarm != (value == "no") {
			s.T.Fatalf("problems on %s: %+v", l.Name, st.Problems)
		}
	}
}

// blind lets the real servers drop a director's checks.
func (s *site) blind(l *farm.Director) (undo func()) {
	from := fmt.Sprint("10.8.0.", 2+slices.Index(s.Directors, l))
	first, second := scenario.DropInput(s.Nodes[0], "-s", from), scenario.DropInput(s.Nodes[1], "-s", from)
	return func() { first(); second() }
}

// leaveVLAN drops all frames of an interface, which keeps its carrier.
func leaveVLAN(h *lab.Host, ifname string) (undo func()) {
	h.LossIn(100, ifname)
	h.LossOut(100, ifname)
	return func() { h.LossIn(0, ifname); h.LossOut(0, ifname) }
}

// refuses gives the standby one fault after the other. Each must be shown, be refused, and end with its repair.
func (s *site) refuses(faults map[string]func() (undo func())) {
	for _, reason := range slices.Sorted(maps.Keys(faults)) {
		undo := faults[reason]()
		time.Sleep(30 * time.Second)
		s.expectVerdict(s.two, "no", reason)
		scenario.NoneFailed(s.T, s.command(s.Directors[len(reason)%2], 1, reason, "failover"))
		s.expectHolder(reason, s.one)
		undo()
		time.Sleep(15 * time.Second)
		s.expectVerdict(s.two, "yes", "")
	}
	scenario.NoneFailed(s.T, s.command(s.one, 0, "new connections to lb2 got an answer", "failover"))
	s.expectHolder("after all repairs", s.two)
}

func TestBrokenStandbyIsRefused(t *testing.T) {
	s := newSite(t, "dr")
	s.two.Host.Run("ip", "route", "replace", "default", "via", "10.7.0.254")
	s.pair(slow, slow)
	s.refuses(map[string]func() func(){
		"no real server is up":       func() func() { return s.blind(s.two) },
		"in the VLAN of the VIP":     func() func() { return leaveVLAN(s.two.Host, "eth0") },
		"drops new connections":      func() func() { return scenario.DropInput(s.two.Host, "-p", "tcp", "--dport", "80") },
		"disabled or in maintenance": func() func() { return s.maintain(s.two) },
		"rp_filter is strict": func() func() {
			s.two.Host.SetSysctl("net.ipv4.conf.all.rp_filter", "1")
			return func() { s.two.Host.SetSysctl("net.ipv4.conf.all.rp_filter", "0") }
		},
	})
}

func (s *site) maintain(l *farm.Director) (undo func()) {
	files := []string{filepath.Join(maintenanceDir(l), "10.8.0.11"), filepath.Join(maintenanceDir(l), "10.8.0.12")}
	l.Host.Run("touch", files[0], files[1])
	return func() { l.Host.Run("rm", files[0], files[1]) }
}

func TestBrokenStandbyWithNAT(t *testing.T) {
	s := newSite(t, "nat")
	s.reals = checkedElsewhere
	s.two.Host.Run("ip", "route", "del", "default")
	s.pair(slow, slow)
	s.refuses(map[string]func() func(){
		"no default route": func() func() { return func() { s.two.Host.Route("default", "10.9.0.254") } },
		"real servers can't be reached": func() func() {
			s.two.Host.Run("ip", "route", "add", "unreachable", "10.8.0.0/28")
			return func() { s.two.Host.Run("ip", "route", "del", "unreachable", "10.8.0.0/28") }
		},
	})
}

// Things that look odd on a standby that would serve.
func TestHealthyStandbyIsNotRefused(t *testing.T) {
	s := newSite(t, "dr")
	s.two.Host.Run("ip", "route", "del", "default")
	scenario.DropInput(s.two.Host, "-p", "tcp", "--dport", "80", "!", "-s", "192.0.2.0/24")
	scenario.DropInput(s.router, "-p", "icmp")
	scenario.DropInput(s.Nodes[1], "-s", "10.8.0.3")
	s.two.Host.Run("ip", "addr", "add", "169.254.0.3/16", "dev", "eth0", "scope", "link") // the kernel lists it first
	for _, h := range []*lab.Host{s.router, s.one.Host} {
		h.SetSysctl("net.ipv4.conf.eth0.arp_ignore", "2") // only requests from the same subnet get an answer
	}
	s.pair("", "")
	s.expectVerdict(s.two, "yes", "")
	scenario.NoneFailed(t, s.command(s.two, 0, "new connections to lb2 got an answer", "failover"))
	s.stays("after the failover", s.two, 20*time.Second)
	s.say(s.two, 0, "too few clients came before the failover, so it is unknown whether lb1 serves clients", "failover")
	s.expectHolder("without clients", s.one)
}

func TestFailoverGoesBack(t *testing.T) {
	s := newSite(t, "dr")
	s.reals = checkedElsewhere
	s.pair("", "")
	goesBack := func(on *farm.Director, text string) {
		t.Helper()
		r := s.command(on, 1, text, "failover")
		if t.Logf("%v", r); r.Outage.Duration() > 2*time.Second {
			t.Errorf("outage of %v", r.Outage.Duration())
		}
		s.expectHolder(text, s.one)
		s.expectVerdict(s.two, "no", text)
	}
	undo := scenario.FilterInSwitch(s.two.Host, siteVIP)
	s.expectVerdict(s.two, "yes", "")
	goesBack(s.one, "no client arrived")
	s.two.Stop()
	s.run(s.two, "preempt = true\npriority = 200")
	s.stays("with preempt, after a restart", s.one, 30*time.Second)
	s.expectVerdict(s.two, "no", "no client arrived")
	undo()

	undo = scenario.DropInput(s.Nodes[1], "-d", siteVIP, "-m", "mac", "--mac-source", s.two.Host.MAC("eth1").String())
	goesBack(s.two, "new connections got an answer")
	undo()
	scenario.NoneFailed(t, s.command(s.one, 0, "got an answer", "failover"))
	s.expectVerdict(s.two, "yes", "")

	undo = scenario.FilterInSwitch(s.one.Host, siteVIP)
	s.command(s.one, 0, "with --force, ipvsd did not check", "failover", "--force")
	s.expectHolder("with --force", s.one)
	undo()
}

// postinst runs the package's script on lb1, with stand-ins for systemd and the account tools.
func (s *site) postinst() string {
	t := s.T
	script := farm.ReadFile(t, "../../../deploy/debian/postinst")
	standIns := fmt.Sprintf("getent() { :; }; setpriv() { :; }; systemctl() { :; }; ipvsd() { %s \"$@\" --socket %s; }\n",
		farm.Binary(), s.one.Socket())
	standIns += strings.NewReplacer("/usr/lib/ipvsd/secure-directories", ":", "deb-systemd-helper", ":", "deb-systemd-invoke", "echo",
		"/run/systemd/system", "/", "/usr/sbin/policy-rc.d", "/bin/true").Replace(script)
	return s.one.Host.Run("sh", "-c", "exec 2>&1\n"+standIns, "postinst", "configure", "0.5")
}

func TestChoiceButNoUpgradeStopsPreempt(t *testing.T) {
	s := newSite(t, "dr")
	s.pair("preempt = true\npreempt_delay = \"1s\"\npriority = 200", "")
	if got, want := s.postinst(), "lb2 took over"; !strings.Contains(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	time.Sleep(15 * time.Second)
	s.expectHolder("after an upgrade", s.one)
	s.say(s.one, 0, "lb2 took over", "failover")
	restartTogether(nil, s.two)
	time.Sleep(20 * time.Second)
	s.expectHolder("after a failover and a restart", s.two)
}

func TestUpgradeLooksAtClients(t *testing.T) {
	s := newSite(t, "dr")
	s.pair("", "")
	scenario.FilterInSwitch(s.two.Host, siteVIP)
	for _, want := range []string{"went back to lb1", "clients failed after the last failover"} {
		load := s.Client.Load(siteURL, lab.Every(50*time.Millisecond))
		out := s.postinst()
		s.expectHolder(want, s.one)
		if r := load.Stop(); !strings.Contains(out, want) || r.Outage.Duration() > 2*time.Second {
			t.Errorf("want %q; %v\n%s", want, r, out)
		}
	}
}

func TestPreemptLooksAtClients(t *testing.T) {
	s := newSite(t, "dr")
	s.run(s.one, "")
	s.awaitServed()
	load := s.Client.Load(siteURL, lab.Every(50*time.Millisecond))
	undo := s.blind(s.two)
	s.stays("the preferred director reaches no server", s.one, 20*time.Second, func() { s.run(s.two, "preempt = true\npriority = 200") })
	scenario.NoneFailed(t, load.Report())
	scenario.FilterInSwitch(s.two.Host, siteVIP)
	undo()
	time.Sleep(20 * time.Second)
	s.stays("its clients have failed", s.one, 20*time.Second)
	s.expectVerdict(s.two, "no", "no client arrived")
	if r := load.Stop(); r.Outage.Duration() > 2*time.Second {
		t.Errorf("%v", r)
	}
}

func TestBlindDirectorHandsOver(t *testing.T) {
	s := newSite(t, "dr")
	s.pair("preempt = true\npriority = 150", "preempt = true")
	undo := s.blind(s.one)
	lab.Within(t, 20*time.Second, "the standby has the VIP", func() bool { return s.has(s.two) })
	s.awaitServed()
	time.Sleep(5 * time.Second)
	s.stays("the preferred director is blind", s.two, 20*time.Second)
	s.say(s.two, 1, "lb1 is not ready to serve web, which lb2 serves", "failover")
	s.say(s.two, 0, "", "failover", "--force")
	time.Sleep(time.Second)
	s.stays("after --force", s.one, 30*time.Second)
	undo()

	s.blind(s.two)
	time.Sleep(15 * time.Second)
	s.one.PowerOff()
	lab.Within(t, time.Second, "a doubtful director is better than none", func() bool { return s.has(s.two) })
}

// lb1 reaches three real servers of one virtual service, and lb2 one of each of two.
func TestServicesCountMoreThanFewerReals(t *testing.T) {
	s := newSite(t, "dr")
	s.reals = `[{ address = "10.8.0.11" }, { address = "10.8.0.12" }, { address = "10.7.0.11" }]`
	s.more = "[[virtual]]\naddress = \"" + siteVIP + ":81\"\nreal = [{ address = \"10.7.0.12\", check = { port = 80 } }]\n"
	scenario.DropInput(s.Nodes[1], "-s", "10.7.0.2")
	s.blind(s.two)
	const track = slow + "\npreempt = true\n[[cluster.track]]\nfewer_reals = 1\nfall = 1"
	s.run(s.one, track)
	s.awaitServed()
	s.run(s.two, track)
	lab.Eventually(t, "lb2 has the VIP", func() bool { return s.has(s.two) })
	s.stays("the track fails on lb2", s.two, 15*time.Second)
	s.say(s.two, 2, "2 of 4 real servers are up here, 3 on lb1", "status")
}

// The witness is in another segment, so only the standby's own result shows that it can't serve.
func TestCutOffDirectorHandsBack(t *testing.T) {
	s := newSite(t, "dr")
	const witness = `witnesses = ["10.7.0.254"]`
	leaveVLAN(s.two.Host, "eth0")
	s.pair(witness, witness)
	s.expectVerdict(s.two, "no", "in the VLAN of the VIP")
	s.one.Stop()
	time.Sleep(25 * time.Second)
	s.expectHolder("after a stop", s.two)
	s.run(s.one, witness)
	lab.Within(t, 15*time.Second, "the VIP is back", func() bool { return s.has(s.one) })
	s.awaitServed()
}

func TestVIPStaysIfNoDirectorIsBetter(t *testing.T) {
	s := newSite(t, "dr")
	s.more = "fallback = { address = \"127.0.0.1\" }\n"
	s.pair(slow, slow)
	healthy := func(code int) {
		for _, w := range s.webs {
			w.Page(farm.TestPage, code, farm.TestBody+"\n")
		}
	}
	quiet := func() {
		for _, l := range s.Directors {
			if slices.ContainsFunc(l.Status().Problems, func(p status.Problem) bool { return p.Code == "would_not_serve" }) {
				t.Errorf("%s blames a director: %+v", l.Name, l.Status().Problems)
			}
		}
	}
	s.stays("servers die and flap", s.one, 10*time.Second, func() {
		for i, seconds := range []int{25, 3, 5, 7, 4, 9, 6, 5, 3, 11} {
			healthy([]int{500, 200}[i%2])
			for range seconds {
				time.Sleep(time.Second)
				quiet()
			}
		}
	})
	var undo func()
	s.stays("an operator shows the maintenance page", s.one, 25*time.Second, func() { undo = s.maintain(s.one) })
	undo()
	s.stays("each director reaches another half", s.one, 25*time.Second, func() {
		scenario.DropInput(s.Nodes[0], "-s", "10.8.0.2")
		scenario.DropInput(s.Nodes[1], "-s", "10.8.0.3")
	})
	s.stays("the standby gets a new virtual service first", s.one, 25*time.Second, func() {
		s.two.Reload(s.file(s.two, slow) + "[[virtual]]\naddress = \"" + siteVIP + ":81\"\ncheck = { type = \"on\" }\nreal = " + s.reals + "\n")
	})
}

func TestWithdrawInPair(t *testing.T) {
	s := newSite(t, "dr")
	const preferred = "preempt = true\npriority = 150"
	s.pair(preferred, "preempt = true")
	undo := scenario.FilterInSwitch(s.two.Host, siteVIP)
	s.command(s.one, 1, "lb1 is not withdrawn: clients failed on lb2", "withdraw")
	s.expectHolder("the standby is broken", s.one)
	undo()

	scenario.NoneFailed(t, s.command(s.two, 0, "lb2 has the VIPs", "withdraw", "lb1", "--reason", "new kernel"))
	s.say(s.two, 0, "withdrawn by root on lb2: new kernel", "status")
	s.say(s.one, 1, "lb1 is withdrawn", "failover", "--force")
	s.say(s.two, 1, "lb1 is withdrawn", "withdraw")
	s.stays("after its restart", s.two, 15*time.Second, func() {
		s.one.Proc.Signal(syscall.SIGUSR2)
		_ = s.one.Proc.Wait(10 * time.Second)
		s.run(s.one, preferred)
	})

	s.two.PowerOff()
	lab.Within(t, time.Second, "the withdrawn director serves rather than nobody", func() bool { return s.has(s.one) })
	time.Sleep(5 * time.Second)
	load := s.Client.Load(siteURL, lab.Every(50*time.Millisecond))
	s.two.Host.Heal()
	s.run(s.two, "")
	lab.Eventually(t, "the VIP leaves it again", func() bool { return s.has(s.two) && !s.has(s.one) })
	time.Sleep(5 * time.Second)
	s.say(s.one, 0, "", "announce")
	lab.Eventually(t, "it preempts", func() bool { return s.has(s.one) && !s.has(s.two) })
	scenario.NoneFailed(t, load.Stop())
}

// A file with both kinds of groups.
func TestMaintenanceWithAllHolders(t *testing.T) {
	s := newSite(t, "dr")
	const shared = "203.0.113.10"
	s.more = fmt.Sprintf("[[virtual]]\nname = \"edge\"\naddress = \"%s:80\"\nreal = %s\n", shared, s.reals) +
		"scheduler = \"mh\"\nscheduler_flags = [\"mh-port\", \"mh-fallback\"]\n" +
		fmt.Sprintf("[[group]]\nname = \"edge\"\nvips = [%q]\nholders = \"all\"\n", shared)
	s.pair(slow, slow)
	holders := func(want ...string) {
		t.Helper()
		lab.Eventually(t, fmt.Sprint(want, " have the shared address"), func() bool { return slices.Equal(s.two.Group("edge").Holders, want) })
	}
	holders("lb1", "lb2")
	undoOne := s.maintain(s.one)
	holders("lb2")
	undoTwo := s.maintain(s.two)
	time.Sleep(15 * time.Second)
	holders("lb1", "lb2")
	undoOne()
	undoTwo()
	time.Sleep(15 * time.Second)
	s.expectHolder("after the maintenance", s.one)

	s.say(s.one, 0, "", "withdraw")
	holders("lb2")
	s.expectHolder("without a group", s.one)
	s.say(s.one, 0, "lb2 has the VIPs", "withdraw", "--group", "default")
	s.say(s.one, 0, "", "announce", "--group", "edge")
	holders("lb1", "lb2")
	s.say(s.one, 1, "lb1 is withdrawn", "failover")
	s.say(s.one, 0, "", "announce")
	s.say(s.one, 0, "", "failover")
	s.expectHolder("after announce", s.one)
}

// Without virtual services: TCP over IPv6 to a program on the directors, and UDP.
func TestFailoverOfAddressesGoesBack(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, l := range c.Directors {
		l.Host.Web(":80", l.Name)
	}
	file := func(i int) string {
		farm.WriteFile(t, scenario.HookFile(c.Directors[i]), "", 0o644)
		text := c.Head(i, "")
		return text + fmt.Sprintf("[cluster.hooks]\nactive = [\"/bin/sh\", %q]\n[[vip]]\naddress = %q\n[[vip]]\naddress = %q\n",
			scenario.HookFile(c.Directors[i]), farm.VIP4, farm.VIP6)
	}
	c.StartWith(file)
	say := func(wantCode int, want string) {
		t.Helper()
		if out, code := c.Directors[0].Try("failover"); code != wantCode || !strings.Contains(out, want) {
			t.Fatalf("exit status %d, want %d and %q\n%s", code, wantCode, want, out)
		}
	}
	load := c.Client.Load("http://["+farm.VIP6+"]/", lab.Every(50*time.Millisecond))
	c.Directors[1].Host.Run("ip6tables", "-I", "INPUT", "-p", "tcp", "-d", farm.VIP6, "-j", "REJECT", "--reject-with", "tcp-reset")
	say(1, "["+farm.VIP6+"]:80: 0 of")
	farm.WriteFile(t, scenario.HookFile(c.Directors[1]), "sleep 3; /usr/sbin/ip6tables -F INPUT", 0o644) // as a hook that starts the service
	say(0, "new connections to loadb2 got an answer")
	c.Directors[1].Stop()
	c.Directors[1].Start(file(1))
	c.AwaitHolder("loadb1")
	time.Sleep(5 * time.Second)
	load.Stop()

	done := make(chan struct{})
	defer close(done)
	go func() {
		for {
			if conn, err := c.Client.Dial("udp", farm.VIP4+":53", time.Second); err == nil {
				_, _ = conn.Write([]byte("?"))
				conn.Close()
			}
			select {
			case <-done:
				return
			case <-time.After(50 * time.Millisecond):
			}
		}
	}()
	say(0, "clients arrived at loadb2, but ipvsd can't see the replies")
	scenario.FilterInSwitch(c.Directors[0].Host, farm.VIP4)
	say(0, "too few clients came to judge whether loadb1 serves") // silence counts only for forwarded services
}
