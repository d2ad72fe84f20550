package addresses

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// addDecoy adds an interface that leads nowhere, in the VRF red or in the default VRF.
func addDecoy(h *lab.Host, inRed bool, addrs ...string) {
	lines := []string{"link add decoy type dummy", "link set decoy arp on up"}
	if inRed {
		lines = append(lines, "link add red type vrf table 20", "link set red up", "link set decoy master red")
	}
	for _, a := range addrs {
		lines = append(lines, "address add "+a+" dev decoy")
	}
	scenario.IPBatch(h, strings.Join(lines, "\n"))
}

// addDoctorsRules runs the commands that the doctor prints for real servers in VRFs.
func addDoctorsRules(t *testing.T, d *farm.Director) {
	t.Helper()
	out, _ := d.Try("doctor", "-c", d.Config())
	rules := regexp.MustCompile(`ip (-6 )?rule add .*`).FindAllString(out, -1)
	if len(rules) == 0 {
		t.Fatalf("the doctor names no rule:\n%s", out)
	}
	for _, rule := range rules {
		d.Host.Run(strings.Fields(rule)...)
	}
}

// TestVRFCluster runs a cluster in a VRF, beside another VRF that has the addresses of both
// directors and of a real server. The file has no key for the VRF, and not even listen.
func TestVRFCluster(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, l := range c.Directors {
		addDecoy(l.Host, true, "192.168.0.111/24", "192.168.0.112/24", "192.168.0.101/24")
		scenario.IntoVRF(l.Host)
	}
	file := func(i int) string {
		track := "\n[[cluster.track]]\ngateway = \"192.168.0.1\"\nweight = 0\n"
		return regexp.MustCompile(`(?m)^listen = .*`).ReplaceAllString(c.File(i, farm.Witnessed+track), "")
	}
	c.StartWith(file)
	lab.Eventually(t, "the status says why IPVS can't reach the real server", func() bool {
		r := farm.FindReal(c.Directors[0].Status(), "web", "192.168.0.101:80")
		return r.State == status.StateDown && strings.Contains(r.Reason, "VRF")
	})
	for _, l := range c.Directors {
		addDoctorsRules(t, l)
	}
	tr := scenario.NewTrial(c)
	tr.Whole("with the rule", "loadb1")
	if out, code := c.Directors[1].Try("doctor", "-c", c.Directors[1].Config()); strings.Contains(out, "error") {
		t.Errorf("doctor: exit %d\n%s", code, out)
	}
	tr.Begin("http://192.168.0.105/", "192.168.0.105:7")

	handOver := func(to *farm.Director) {
		t.Helper()
		load := c.Client.Load("http://192.168.0.105/")
		tr.Holds = append(tr.Holds, c.Client.Hold("tcp", "192.168.0.105:7")) // too young for the kernel's sync
		to.Must("failover", "--to", to.Name)
		tr.Whole("failover", to.Name)
		scenario.NoneFailed(t, load.Stop())
	}
	handOver(c.Directors[1])

	standby := c.Directors[0]
	standby.Host.Run("ip", "link", "del", "blue")
	scenario.IntoVRF(standby.Host)
	time.Sleep(scenario.SyncDelay)
	tr.Whole("the standby's VRF was created again", "loadb2")
	handOver(standby)

	tr.Holds = append(tr.Holds, c.Client.Hold("tcp", "192.168.0.105:7")) // only the kernel's sync knows it
	time.Sleep(scenario.SyncDelay)
	for _, l := range c.Directors {
		if p := l.Status().Cluster.Problems; len(p) > 0 {
			t.Errorf("%s: %q", l.Name, p)
		}
		if got := l.Host.Sysctl("net.ipv4.ip_nonlocal_bind"); got != "0" {
			t.Errorf("%s: ip_nonlocal_bind stayed %s", l.Name, got)
		}
	}
	c.Directors[0].PowerOff()
	lab.Within(t, 3*time.Second, "loadb2 holds the address", c.Directors[1].HoldsVIP)
	tr.Served("after the death of loadb1")
	tr.End()
}

// TestVRFOfActiveDirector deletes the VRF of the active director under traffic, and creates it again.
func TestVRFOfActiveDirector(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, l := range c.Directors {
		scenario.IntoVRF(l.Host)
		l.Host.Run("ip", "rule", "add", "pref", "2000", "iif", "lo", "to", "192.168.0.0/24", "lookup", "10")
	}
	c.StartAll(farm.Witnessed)
	tr := scenario.NewTrial(c)
	tr.TutorialTraffic()
	c.Directors[0].Host.Run("ip", "link", "del", "blue")
	time.Sleep(2 * time.Second)
	scenario.IntoVRF(c.Directors[0].Host)
	time.Sleep(scenario.SyncDelay)
	if r := tr.Loads[0].Report(); r.Outage.Open || r.Outage.Duration() > 1500*time.Millisecond {
		t.Errorf("%v", r)
	}
	holder := c.Directors[0].Group("default").Holder
	tr.Whole("the VRF is back", holder)
	tr.LB(holder).PowerOff()
	other := c.Directors[slices.IndexFunc(c.Directors, func(l *farm.Director) bool { return l.Name != holder })]
	lab.Within(t, 3*time.Second, other.Name+" holds the address", other.HoldsVIP)
	tr.Served("after the death of " + holder)
	tr.End()
}

// TestVRFLate starts an IPv6 cluster before its VRF exists. The file names no interface, and the
// default VRF has the same subnet. A director drops its address when it is cut off only
// if its witness has answered before.
func TestVRFLate(t *testing.T) {
	for name, witness := range map[string]string{
		"gateway": "", "on the link": `"fd00::1"`, "behind a router": `"fd01::1"`, "link-local": `"fe80::1%eth0"`,
	} {
		t.Run(name, func(t *testing.T) {
			c := farm.ClusterOf(farm.New(t, 0), 2)
			c.Client.AddAddr("lo", "fd01::1/128")
			c.Client.AddAddr("eth0", "fe80::1/64")
			for i, l := range c.Directors {
				addDecoy(l.Host, false, "fd00::77/64")
				l.Host.DelAddr("eth0", fmt.Sprintf("fd00::%d/64", 111+i))
				l.Start(farm.ClusterTable(l.Name, c.Key, "[fd00::111]", "[fd00::112]") + fmt.Sprintf(`listen = "[fd00::%d]"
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
`, 111+i, witness))
			}
			one := c.Directors[0]
			awaitClusterProblem(one, "no interface of this machine has the address fd00::111")
			if out, _ := one.Try("status"); strings.Contains(out, "invalid") {
				t.Errorf("status:\n%s", out)
			}
			for i, l := range c.Directors {
				scenario.IntoVRF(l.Host)
				l.Host.AddAddr("eth0", fmt.Sprintf("fd00::%d/64", 111+i))
				l.Host.Run("ip", "-6", "route", "add", "default", "via", "fe80::1", "dev", "eth0", "vrf", "blue")
			}
			holds := func(l *farm.Director) bool { return l.Holds(farm.VIP6) }
			lab.Eventually(t, "one director has the address on eth0", func() bool { return holds(c.Directors[0]) != holds(c.Directors[1]) })
			time.Sleep(3 * time.Second)
			i := slices.IndexFunc(c.Directors, holds)
			if i < 0 {
				t.Fatal("no director has the address")
			}
			active, standby := c.Directors[i], c.Directors[1-i]
			active.Host.LossIn(100)
			active.Host.LossOut(100)
			lab.Eventually(t, "only the standby has the address", func() bool { return holds(standby) && !holds(active) })
		})
	}
}

// TestVRFForwarding serves clients in a VRF by each method, with the rules that the doctor names.
// One real server is checked by ping, the other one through the virtual address.
func TestVRFForwarding(t *testing.T) {
	serve := func(t *testing.T, method string, ipv6 bool) {
		f := farm.New(t, 2)
		vip := map[bool]string{false: farm.VIP4, true: farm.VIP6}[ipv6]
		f.StartWebs()
		if method == "nat" {
			f.RouteForNAT()
		} else {
			f.SetUpNodes(method, vip)
		}
		scenario.IntoVRF(f.Host)
		f.Host.SetSysctl("net.ipv4.raw_l3mdev_accept", "0")
		file := scenario.TutorialFile(method, ipv6)
		reals := regexp.MustCompile(`(?m)^  address = .*`).FindAllString(file, -1)
		file = strings.Replace(file, reals[0], reals[0]+"\n[virtual.real.check]\ntype = \"ping\"", 1)
		file = strings.Replace(file, reals[1], reals[1]+"\n[virtual.real.check]\npath = \"vip\"", 1)
		f.StartReady(file)
		addDoctorsRules(t, f.Director)
		for i := range f.Nodes {
			f.AwaitState("web", f.Node(i, ipv6), status.StateUp)
		}
		time.Sleep(time.Second)
		load := f.Client.Load("http://" + scenario.Target(vip, 80) + "/")
		both := load.WaitFor(func(r lab.Report) bool { return r.Servers["web1"].Count > 5 && r.Servers["web2"].Count > 5 }, 5*time.Second)
		if r := load.Stop(); !both {
			t.Errorf("%v", r)
		} else {
			scenario.NoneFailed(t, r)
		}
		// After dr with IPv6, Linux 6.1 never frees an interface whose VRF is deleted first, and then loads no more modules.
		f.Host.Run("ip", "link", "del", "eth0")
	}
	scenario.EachMode(t, false, serve)
	scenario.EachMode(t, true, serve)
}

// awaitClusterProblem waits for a problem of the cluster, and fails if one advises to open a port.
func awaitClusterProblem(l *farm.Director, text string) {
	l.T.Helper()
	lab.Within(l.T, 45*time.Second, l.Name+" reports: "+text, func() bool {
		s := l.Status()
		if s.Cluster == nil {
			return false
		}
		all := strings.Join(s.Cluster.Problems, "\n")
		if strings.Contains(all, "open port") {
			l.T.Fatalf("wrong advice: %s", all)
		}
		return strings.Contains(all, text)
	})
}

// TestClusterCannotSend: a director that still receives but can't send names the cause on its own machine.
func TestClusterCannotSend(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(scenario.Relaxed)
	l := c.Directors[1]
	l.Host.Run("ip", "route", "del", "192.168.0.0/24")
	awaitClusterProblem(l, "this machine has no route to 192.168.0.111")
	l.Host.DelAddr("eth0", "192.168.0.112/24")
	awaitClusterProblem(l, "no interface of this machine has the address 192.168.0.112")
	l.Host.AddAddr("eth0", "192.168.0.112/24")
	lab.Eventually(t, "the problem is gone", func() bool {
		return !strings.Contains(strings.Join(l.Status().Cluster.Problems, "\n"), "cannot send")
	})
}
