package addresses

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// announcing is for how long a director announces a VIP that it has added.
const announcing = 4 * time.Second

// twentyVIPs returns the first n of 20 addresses.
func twentyVIPs(n int, ipv6 bool) (vips []string) {
	for i := range n {
		vips = append(vips, fmt.Sprintf(map[bool]string{false: "192.168.0.%d", true: "fd00::%d"}[ipv6], 200+i))
	}
	return vips
}

// TestARPBudgetOfOneDirector counts the packets of a single director with 20 VIPs.
func TestARPBudgetOfOneDirector(t *testing.T) {
	f := farm.New(t, 2)
	f.StartWebs()
	vips := twentyVIPs(20, false)
	f.SetUpNodes("dr", vips...)
	file := func(n int) (text string) {
		for _, a := range vips[:n] {
			text += fmt.Sprintf("[[virtual]]\naddress = \"%s:80\"\n", a)
			text += `real = [{ address = "192.168.0.101" }, { address = "192.168.0.102" }]` + "\n"
		}
		return text
	}
	hosts := []*lab.Host{f.Host}
	other := f.Net.Host("other", "192.168.0.2/24")
	other.SetSysctl("net.ipv4.icmp_echo_ignore_all", "1")
	for _, a := range vips[1:] {
		other.AddAddr("eth0", a+"/32")
	}
	f.StartReady(file(1))
	f.Reload(file(20))
	time.Sleep(announcing)
	scenario.WithinBudget(t, "another machine has the VIPs that a reload added", hosts, func() { time.Sleep(30 * time.Second) })

	other.Cut()
	lab.Within(t, 8*time.Second, "the director has all VIPs", func() bool { return len(f.Host.Addrs("eth0")) >= 22 })
	time.Sleep(announcing)
	scenario.WithinBudget(t, "quiet", hosts, func() { time.Sleep(80 * time.Second) })
	scenario.WithinBudget(t, "ipvsd doctor", hosts, func() { farm.TryOn(t, f.Host, "doctor", "-c", f.Config()) })
	scenario.WithinBudget(t, "a real server dies", hosts, func() {
		load := f.Client.Load(urlOf(vips[0]), lab.Every(50*time.Millisecond))
		time.Sleep(2 * time.Second)
		f.Nodes[0].Cut()
		time.Sleep(8 * time.Second)
		if r := load.Stop(); r.Outage.Open {
			t.Errorf("clients are not served: %v", r)
		}
	})
	scenario.WithinBudget(t, "a real server answers for all VIPs", hosts, func() {
		for _, key := range []string{"all", "eth0"} {
			f.Nodes[1].SetSysctl("net.ipv4.conf."+key+".arp_ignore", "0")
		}
		lab.Within(t, 30*time.Second, "the conflict is reported", func() bool { return scenario.HasConflict(f.Status()) })
		time.Sleep(20 * time.Second)
	})
}

// inGroups returns the file of director i with the VIPs in one group, or each in its own.
func inGroups(c *farm.Cluster, i int, separate bool, vips []string) string {
	file := withVIPs(c, i, standardProfile, vips...)
	for n, a := range vips {
		if separate {
			file += fmt.Sprintf("[[group]]\nname = \"g%d\"\nvips = [%q]\n", n, a)
		}
	}
	return file
}

func holdsAll(l *farm.Director, vips []string) bool {
	return !slices.ContainsFunc(vips, func(a string) bool { return !l.Holds(a) })
}

// TestARPBudgetOfCluster counts the packets of two directors with 20 VIPs in faults that move nothing. Then the active one dies.
func TestARPBudgetOfCluster(t *testing.T) {
	for _, tt := range []struct {
		name           string
		separate, ipv6 bool
	}{{"one group", false, false}, {"20 groups", true, false}, {"IPv6", false, true}} {
		t.Run(tt.name, func(t *testing.T) {
			r, vips := newRack(t), twentyVIPs(20, tt.ipv6)
			one, two := r.Directors[0], r.Directors[1]
			one.Start(inGroups(r.Cluster, 0, tt.separate, vips))
			lab.Eventually(t, "loadb1 holds the VIPs", func() bool { return holdsAll(one, vips) })
			two.Start(inGroups(r.Cluster, 1, tt.separate, vips))
			time.Sleep(announcing + time.Second)
			fault := func(what string, lasts time.Duration, begin, end func()) {
				t.Helper()
				scenario.WithinBudget(t, what, []*lab.Host{one.Host, two.Host}, func() {
					begin()
					time.Sleep(lasts)
					end()
					time.Sleep(2 * time.Second)
				})
				if !holdsAll(one, vips) || strings.Contains(two.Proc.Output(), "VIP changed on an interface") {
					t.Fatalf("%s: the VIPs have moved", what)
				}
			}
			nothing := func() {}
			cutLink := func() { one.Host.Run("iptables", "-I", "OUTPUT", "-d", "192.168.0.112", "-j", "DROP") }
			healLink := func() { one.Host.Run("iptables", "-F") }
			load := r.Client.Load(urlOf(vips[19]), lab.Every(time.Second))
			if !tt.separate && !tt.ipv6 {
				fault("quiet", 70*time.Second, nothing, nothing)
			}
			fault("the cluster's link is cut", 8*time.Second, cutLink, healLink)
			fault("the active process stands still", 600*time.Millisecond,
				func() { one.Proc.Signal(syscall.SIGSTOP) }, func() { one.Proc.Signal(syscall.SIGCONT) })
			fault("the standby receives nothing", 5*time.Second, func() { two.Host.LossIn(100) }, func() { two.Host.LossIn(0) })
			fault("a machine announces a VIP", time.Second, func() { r.bystander.Announce(netip.MustParseAddr(vips[19])) }, nothing)
			scenario.NoneFailed(t, load.Stop())
			fault("the witness dies", 5*time.Second, func() { r.Client.Cut() }, func() { r.Client.Heal() })

			time.Sleep(3 * time.Second)
			r.die()
			lab.Within(t, 400*time.Millisecond, "loadb2 holds the VIPs", func() bool { return holdsAll(two, vips) })
		})
	}
}
