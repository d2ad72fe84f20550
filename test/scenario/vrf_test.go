package scenario

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// intoVRF creates the VRF blue and moves eth0 into it, with its addresses.
func intoVRF(h *lab.Host) {
	h.SetSysctl("net.ipv6.conf.eth0.keep_addr_on_down", "1")
	ipBatch(h, "link add blue type vrf table 10\nlink set blue up\nlink set eth0 master blue")
}

// addDecoy adds an interface that leads nowhere, in the VRF red or in the default VRF.
func addDecoy(h *lab.Host, inRed bool, addrs ...string) {
	lines := []string{"link add decoy type dummy", "link set decoy arp on up"}
	if inRed {
		lines = append(lines, "link add red type vrf table 20", "link set red up", "link set decoy master red")
	}
	for _, a := range addrs {
		lines = append(lines, "address add "+a+" dev decoy")
	}
	ipBatch(h, strings.Join(lines, "\n"))
}

// addDoctorsRules runs the commands that the doctor prints for real servers in VRFs.
func addDoctorsRules(t *testing.T, h *lab.Host, file, socket string) {
	t.Helper()
	out, _ := tryOn(t, h, "doctor", "-c", file, "--socket", socket)
	rules := regexp.MustCompile(`ip (-6 )?rule add .*`).FindAllString(out, -1)
	if len(rules) == 0 {
		t.Fatalf("the doctor names no rule:\n%s", out)
	}
	for _, rule := range rules {
		h.Run(strings.Fields(rule)...)
	}
}

// TestVRFCluster runs a cluster in a VRF, beside another VRF that has the addresses of both
// directors and of a real server. The file has no key for the VRF, and not even listen.
func TestVRFCluster(t *testing.T) {
	c := newCluster(t, 2)
	for _, l := range c.lbs {
		addDecoy(l.host, true, "192.168.0.111/24", "192.168.0.112/24", "192.168.0.101/24")
		intoVRF(l.host)
	}
	file := func(i int) string {
		track := "\n[[cluster.track]]\ngateway = \"192.168.0.1\"\nweight = 0\n"
		return regexp.MustCompile(`(?m)^listen = .*`).ReplaceAllString(c.file(i, witnessed+track), "")
	}
	c.startWith(file)
	lab.Eventually(t, "the status says why IPVS can't reach the real server", func() bool {
		r := real(c.lbs[0].status(), "web", "192.168.0.101:80")
		return r.State == status.StateDown && strings.Contains(r.Reason, "VRF")
	})
	for _, l := range c.lbs {
		addDoctorsRules(t, l.host, l.config(), l.socket())
	}
	tr := newTrial(c)
	tr.whole("with the rule", "loadb1")
	if out, code := tryOn(t, c.lbs[1].host, "doctor", "-c", c.lbs[1].config(), "--socket", c.lbs[1].socket()); strings.Contains(out, "error") {
		t.Errorf("doctor: exit %d\n%s", code, out)
	}
	tr.begin("http://192.168.0.105/", "192.168.0.105:7")

	handOver := func(to *lb) {
		t.Helper()
		load := c.client.Load("http://192.168.0.105/")
		tr.holds = append(tr.holds, c.client.Hold("tcp", "192.168.0.105:7")) // too young for the kernel's sync
		if out, code := tryOn(t, to.host, "failover", "--to", to.name, "--socket", to.socket()); code != 0 {
			t.Fatalf("failover: exit %d\n%s", code, out)
		}
		tr.whole("failover", to.name)
		noneFailed(t, load.Stop())
	}
	handOver(c.lbs[1])

	standby := c.lbs[0]
	standby.host.Run("ip", "link", "del", "blue")
	intoVRF(standby.host)
	time.Sleep(syncDelay)
	tr.whole("the standby's VRF was created again", "loadb2")
	handOver(standby)

	tr.holds = append(tr.holds, c.client.Hold("tcp", "192.168.0.105:7")) // only the kernel's sync knows it
	time.Sleep(syncDelay)
	for _, l := range c.lbs {
		if p := l.status().Cluster.Problems; len(p) > 0 {
			t.Errorf("%s: %q", l.name, p)
		}
		if got := l.host.Sysctl("net.ipv4.ip_nonlocal_bind"); got != "0" {
			t.Errorf("%s: ip_nonlocal_bind stayed %s", l.name, got)
		}
	}
	c.lbs[0].die()
	lab.Within(t, 3*time.Second, "loadb2 holds the address", c.lbs[1].hasVIP)
	tr.served("after the death of loadb1")
	tr.end()
}

// TestVRFOfActiveDirector deletes the VRF of the active director under traffic, and creates it again.
func TestVRFOfActiveDirector(t *testing.T) {
	c := newCluster(t, 2)
	for _, l := range c.lbs {
		intoVRF(l.host)
		l.host.Run("ip", "rule", "add", "pref", "2000", "iif", "lo", "to", "192.168.0.0/24", "lookup", "10")
	}
	c.startAll(witnessed)
	tr := newTrial(c)
	tr.tutorialTraffic()
	c.lbs[0].host.Run("ip", "link", "del", "blue")
	time.Sleep(2 * time.Second)
	intoVRF(c.lbs[0].host)
	time.Sleep(syncDelay)
	if r := tr.loads[0].Report(); r.Outage.Open || r.Outage.Duration() > 1500*time.Millisecond {
		t.Errorf("%v", r)
	}
	holder := c.lbs[0].group("default").Holder
	tr.whole("the VRF is back", holder)
	tr.lb(holder).die()
	other := c.lbs[slices.IndexFunc(c.lbs, func(l *lb) bool { return l.name != holder })]
	lab.Within(t, 3*time.Second, other.name+" holds the address", other.hasVIP)
	tr.served("after the death of " + holder)
	tr.end()
}

// TestVRFLate starts an IPv6 cluster before its VRF exists. The file names no interface, and the
// default VRF has the same subnet. A director drops its address when it is cut off only
// if its witness has answered before.
func TestVRFLate(t *testing.T) {
	for name, witness := range map[string]string{
		"gateway": "", "on the link": `"fd00::1"`, "behind a router": `"fd01::1"`, "link-local": `"fe80::1%eth0"`,
	} {
		t.Run(name, func(t *testing.T) {
			c := clusterOf(newFarm(t, 0), 2)
			c.client.AddAddr("lo", "fd01::1/128")
			c.client.AddAddr("eth0", "fe80::1/64")
			for i, l := range c.lbs {
				addDecoy(l.host, false, "fd00::77/64")
				l.host.DelAddr("eth0", fmt.Sprintf("fd00::%d/64", 111+i))
				l.start(fmt.Sprintf(`[director]
state_dir = %q
[cluster]
name = %q
listen = "[fd00::%d]"
join = ["[fd00::111]", "[fd00::112]"]
key_file = %q
isolated = "drop"
witnesses = [%s]
[[cluster.track]]
gateway = "fe80::1%%eth0"
weight = 0
[[virtual]]
name = "web"
address = "[fd00::105]:80"
[virtual.check]
type = "connect"
[[virtual.real]]
address = "fd00::1"
`, l.dir, l.name, 111+i, c.key, witness))
			}
			one := c.lbs[0]
			one.awaitProblem("no interface of this machine has the address fd00::111")
			if out, _ := tryOn(t, one.host, "status", "--socket", one.socket()); strings.Contains(out, "invalid") {
				t.Errorf("status:\n%s", out)
			}
			for i, l := range c.lbs {
				intoVRF(l.host)
				l.host.AddAddr("eth0", fmt.Sprintf("fd00::%d/64", 111+i))
				l.host.Run("ip", "-6", "route", "add", "default", "via", "fe80::1", "dev", "eth0", "vrf", "blue")
			}
			holds := func(l *lb) bool { return l.holds(place{addr: vip6, ifname: "eth0"}) }
			lab.Eventually(t, "one director has the address on eth0", func() bool { return holds(c.lbs[0]) != holds(c.lbs[1]) })
			time.Sleep(3 * time.Second)
			i := slices.IndexFunc(c.lbs, holds)
			if i < 0 {
				t.Fatal("no director has the address")
			}
			active, standby := c.lbs[i], c.lbs[1-i]
			active.host.LossIn(100)
			active.host.LossOut(100)
			lab.Eventually(t, "only the standby has the address", func() bool { return holds(standby) && !holds(active) })
		})
	}
}

// TestVRFForwarding serves clients in a VRF by each method, with the rules that the doctor names.
// One real server is checked by ping, the other one through the virtual address.
func TestVRFForwarding(t *testing.T) {
	serve := func(t *testing.T, method string, ipv6 bool) {
		f := newFarm(t, 2)
		vip := map[bool]string{false: vip4, true: vip6}[ipv6]
		f.webs()
		if method == "nat" {
			f.behind()
		} else {
			f.setup(method, vip)
		}
		intoVRF(f.director)
		f.director.SetSysctl("net.ipv4.raw_l3mdev_accept", "0")
		file := tutorialFile(method, ipv6)
		reals := regexp.MustCompile(`(?m)^  address = .*`).FindAllString(file, -1)
		file = strings.Replace(file, reals[0], reals[0]+"\n[virtual.real.check]\ntype = \"ping\"", 1)
		file = strings.Replace(file, reals[1], reals[1]+"\n[virtual.real.check]\npath = \"vip\"", 1)
		f.start(file)
		addDoctorsRules(t, f.director, f.file(), f.socket())
		for i := range f.nodes {
			f.awaitState("web", f.node(i, ipv6), status.StateUp)
		}
		time.Sleep(time.Second)
		load := f.client.Load("http://" + target(vip, 80) + "/")
		both := load.WaitFor(func(r lab.Report) bool { return r.Servers["web1"].Count > 5 && r.Servers["web2"].Count > 5 }, 5*time.Second)
		if r := load.Stop(); !both {
			t.Errorf("%v", r)
		} else {
			noneFailed(t, r)
		}
		// After dr with IPv6, Linux 6.1 never frees an interface whose VRF is deleted first, and then loads no more modules.
		f.director.Run("ip", "link", "del", "eth0")
	}
	eachMode(t, false, serve)
	eachMode(t, true, serve)
}

// awaitProblem waits for a problem of the cluster, and fails if one advises to open a port.
func (l *lb) awaitProblem(text string) {
	l.t.Helper()
	lab.Within(l.t, 45*time.Second, l.name+" reports: "+text, func() bool {
		s := l.status()
		if s.Cluster == nil {
			return false
		}
		all := strings.Join(s.Cluster.Problems, "\n")
		if strings.Contains(all, "open port") {
			l.t.Fatalf("wrong advice: %s", all)
		}
		return strings.Contains(all, text)
	})
}

// TestClusterCannotSend: a director that still receives but can't send names the cause on its own machine.
func TestClusterCannotSend(t *testing.T) {
	c := newCluster(t, 2)
	c.startAll(relaxed)
	l := c.lbs[1]
	l.host.Run("ip", "route", "del", "192.168.0.0/24")
	l.awaitProblem("this machine has no route to 192.168.0.111")
	l.host.DelAddr("eth0", "192.168.0.112/24")
	l.awaitProblem("no interface of this machine has the address 192.168.0.112")
	l.host.AddAddr("eth0", "192.168.0.112/24")
	lab.Eventually(t, "the problem is gone", func() bool {
		return !strings.Contains(strings.Join(l.status().Cluster.Problems, "\n"), "cannot send")
	})
}
