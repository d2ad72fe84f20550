package scenario

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

func (d diagnosis) reports(check string) bool {
	for _, f := range d.Findings {
		if f.Check == check {
			return true
		}
	}
	return false
}

// follow runs the cure of a finding as it is printed.
func (d diagnosis) follow(check string, h *lab.Host) {
	d.t.Helper()
	_, cure := d.finding(check)
	for line := range strings.Lines(cure) {
		h.Run("sh", "-c", line)
	}
}

// TestDoctorLocalClients: programs on a director reach a VIP with nat at once, and those with dr and tun
// after the commands that the doctor prints, whichever director has the addresses.
func TestDoctorLocalClients(t *testing.T) {
	f := newFarm(t, 2)
	f.webs()
	all := f.nodes
	f.nodes = all[:1]
	f.setup("dr", vip4, vip6)
	f.nodes = all[1:]
	f.setup("tun", "192.168.0.106", "fd00::106")
	c := clusterOf(f, 2)
	direct := []string{vip4, "[fd00::105]", "192.168.0.106", "[fd00::106]"}
	nat := []string{"192.168.0.107", "[fd00::107]"}
	services := "[check]\ninterval = \"1s\"\ntimeout = \"1s\"\n"
	for i, addr := range slices.Concat(direct, nat) {
		services += fmt.Sprintf("[[virtual]]\naddress = \"%s:80\"\nforward = %q\nreal = [{ address = %q }]\n", addr,
			[]string{"dr", "tun", "nat"}[i/2], []string{"192.168.0.101", "fd00::101", "192.168.0.102", "fd00::102"}[i%4])
	}
	for _, l := range c.lbs {
		l.host.SetSysctl("net.ipv4.conf.all.rp_filter", "1")
	}
	c.startWith(func(i int) string {
		head, _, _ := strings.Cut(c.file(i, witnessed), "[check]")
		return head + services
	})
	look := func(l *lb) diagnosis { return examine(t, l.host, "-c", l.config(), "--socket", l.socket()) }
	served := func(h *lab.Host, addrs []string) {
		t.Helper()
		for _, addr := range addrs {
			for range 3 {
				if _, err := h.Get("http://"+addr+"/", 3*time.Second); err != nil {
					t.Fatalf("%s from %s: %v", addr, h.Name, err)
				}
			}
		}
	}
	time.Sleep(2 * time.Second) // the first checks
	for _, l := range c.lbs {
		served(l.host, nat)
	}
	for _, addr := range direct {
		if _, err := c.lbs[0].host.Get("http://"+addr+"/", time.Second); err == nil {
			t.Errorf("the active director reaches %s without the cure", addr)
		}
	}
	for _, l := range c.lbs {
		look(l).follow("local-clients", l.host)
	}
	for _, active := range []int{0, 1, 0} {
		if !c.lbs[active].hasVIP() {
			from := c.lbs[1-active]
			if out, code := tryOn(t, from.host, "failover", "--to", c.lbs[active].name, "--socket", from.socket()); code != 0 {
				t.Fatalf("failover: exit %d\n%s", code, out)
			}
		}
		c.oneHolder(c.lbs[active].name)
		served(f.client, direct)
		for _, l := range c.lbs {
			served(l.host, slices.Concat(direct, nat))
			if d := look(l); d.reports("local-clients") || d.reports("arp-answer") {
				t.Errorf("%s, while %s is active: %+v", l.name, c.lbs[active].name, d.Findings)
			}
		}
	}
}

// TestDoctorTwoInterfaces: an active director with two interfaces in the LAN answers ARP twice, and is one machine.
func TestDoctorTwoInterfaces(t *testing.T) {
	c := newCluster(t, 2)
	c.lbs[0].host.Attach("lan", "eth1", "192.168.1.111/24")
	c.startAll(witnessed)
	if macs := c.client.ARP(nodeVIP4, 3); len(macs) != 2 {
		t.Fatalf("%v answer ARP, want both interfaces", macs)
	}
	look := func(l *lb) diagnosis { return examine(t, l.host, "-c", l.config(), "--socket", l.socket()) }
	for _, l := range c.lbs {
		if d := look(l); d.reports("arp-answer") {
			t.Errorf("%s: %+v", l.name, d.Findings)
		}
	}
	c.net.Host("stranger", "192.168.0.50/24", vip4+"/32")
	reason, _ := look(c.lbs[1]).finding("arp-answer")
	if !strings.Contains(reason, "several machines") || strings.Count(reason, "192.168.0.111") != 1 {
		t.Errorf("with a second machine: %q", reason)
	}
}

// TestDoctorRoutes takes routes and counters away from a director with nat, and follows the doctor's advice.
func TestDoctorRoutes(t *testing.T) {
	f := newFarm(t, 0)
	f.director.Attach("inside", "eth1", "10.0.0.1/24")
	web := f.net.Bare("web").Attach("inside", "eth0", "10.0.0.11/24")
	web.Route("default", "10.0.0.1")
	web.Web(":80", "web").Page(testPage, 200, testBody)
	file := func(address string) string {
		return quick(`forward = "nat"`, `address = "10.0.0.11"`) + fmt.Sprintf("[[vip]]\naddress = %q\ninterface = \"eth0\"\n", address)
	}
	f.start(file(vip4))
	f.awaitState("web", "10.0.0.11:80", "up")
	look := func(more ...string) diagnosis {
		return examine(t, f.director, append([]string{"-c", f.file(), "--socket", f.socket()}, more...)...)
	}
	served := func() bool { _, err := f.client.Get("http://"+vip4+"/", time.Second); return err == nil }
	look().has("healthy")

	f.director.SetSysctl("net.ipv4.vs.run_estimation", "0")
	look().has("no estimator", "counters net.ipv4.vs.run_estimation")
	look("--fix").has("the estimator runs")
	lab.Eventually(t, "the client is served", served)
	f.eventually("the counters move", func(s status.Status) bool { return s.Virtuals[0].Counters.Connections > 0 })

	f.director.Run("ip", "route", "del", "192.168.0.0/24")
	f.director.Run("ip", "route", "del", "fd00::/64")
	if served() {
		t.Error("served without the subnet's route")
	}
	d := look()
	d.has("no routes to the subnets", "subnet-route 192.168.0.103/24 on eth0", "subnet-route fd00::103/64 on eth0")
	d.follow("subnet-route", f.director)
	look().follow("subnet-route", f.director)
	look().has("the routes are back")
	lab.Eventually(t, "the client is served", served)

	f.director.DelAddr("eth0", "192.168.0.103/24")
	if served() {
		t.Error("served without any route")
	}
	look().has("only the VIP", "client-route 192.168.0.105 on eth0")
	f.reload(file(vip4 + "/24"))
	look().has("the VIP has a subnet")
}

// TestDoctorNATBypass: real servers with nat answer the client directly. Turning redirects off
// doesn't help, and the doctor goes on saying what does until the client is served.
func TestDoctorNATBypass(t *testing.T) {
	f := newFarm(t, 1)
	f.webs()
	f.start(quick(`forward = "nat"`, rs1))
	look := func(more ...string) diagnosis {
		return examine(t, f.director, append([]string{"-c", f.file(), "--socket", f.socket()}, more...)...)
	}
	if _, cure := look("--fix").finding("nat-bypass"); !strings.Contains(cure, "snat = true") {
		t.Errorf("before the first client: cure %q", cure)
	}
	f.client.Load("http://"+vip4+"/", lab.Every(500*time.Millisecond))
	f.eventually("clients fail", func(s status.Status) bool { return s.Virtuals[0].ClientsFail != nil })
	d := look("--fix")
	d.has("answers bypass the director", "clients web")
	if reason, cure := d.finding("clients"); !strings.Contains(reason, "no answers") || !strings.Contains(cure, "gateway") {
		t.Errorf("reason %q, cure %q", reason, cure)
	}
	f.behind()
	f.eventually("clients are served", func(s status.Status) bool { return s.Virtuals[0].ClientsFail == nil })
	look().has("answers pass the director")
}
