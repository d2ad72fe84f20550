package addresses

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestLostAddress takes from directors what they need to serve. The clients are served by the directors themselves,
// so that no health check has a say.
func TestLostAddress(t *testing.T) {
	for _, profile := range []string{"standard", "relaxed"} {
		t.Run(profile, func(t *testing.T) {
			lostAddress(t, profile)
		})
	}
}

func lostAddress(t *testing.T, profile string) {
	c := farm.ClusterOf(farm.New(t, 0), 2)
	one, two := c.Directors[0], c.Directors[1]
	withOutside(c.Network, one.Host, two.Host)
	for _, l := range c.Directors {
		l.Host.Web(":80", l.Name)
	}
	c.StartWith(func(i int) string {
		head := c.Head(i, fmt.Sprintf("profile = %q", profile))
		return head + scenario.PrefixedVIPs
	})
	own := map[*farm.Director]string{one: "192.168.0.111", two: "192.168.0.112"}
	lose := func(l *farm.Director) { l.Host.DelAddr("eth0", own[l]+"/24") }
	regain := func(l *farm.Director) {
		scenario.IPBatch(l.Host, "addr add "+own[l]+"/24 dev eth0; route replace default via "+scenario.Gateway4)
	}
	faulty := func(l *farm.Director, why string) {
		t.Helper()
		lab.Within(t, map[string]time.Duration{"standard": time.Second, "relaxed": 4 * time.Second}[profile], l.Name+" is faulty: "+why, func() bool {
			s := l.Status().Cluster
			return s.Groups[0].State == "fault" && strings.Contains(fmt.Sprint(s.Notes), why) && !l.HoldsVIP()
		})
	}
	// step runs f under load. Afterwards the cluster is whole, and holder has the VIPs.
	step := func(what string, holder *farm.Director, limit time.Duration, f func()) {
		t.Helper()
		load := impatient(c.Client, farm.VIP4, lab.ServedByDirectors())
		time.Sleep(200 * time.Millisecond)
		f()
		c.AwaitHolder(holder.Name)
		time.Sleep(time.Second)
		briefOutage(t, what, load, limit)
	}
	time.Sleep(5 * time.Second) // the pause after a fault, which the start counts as
	const none = time.Millisecond

	step("the default route", two, none, func() {
		scenario.IPBatch(one.Host, "route del default")
		faulty(one, "eth0 has lost its IPv4 default route")
		scenario.IPBatch(one.Host, "route add default via "+scenario.Gateway4)
	})
	step("the IPv6 address", one, none, func() {
		two.Host.DelAddr("eth0", "fd00::112/64")
		faulty(two, "eth0 has lost its own address fd00::112")
		two.Host.AddAddr("eth0", "fd00::112/64")
	})
	step("the default route of both", one, none, func() {
		for _, l := range c.Directors {
			l.Host.Start("ip", "route", "del", "default")
		}
		time.Sleep(2 * time.Second)
		if out, _ := one.Try("status"); !strings.Contains(out, "lost its IPv4 default route") {
			t.Errorf("status:\n%s", out)
		}
		for _, l := range c.Directors {
			l.Host.Route("0.0.0.0/0", scenario.Gateway4)
		}
	})
	step("the address of the cluster's messages", two, time.Second, func() {
		lose(one)
		faulty(one, "eth0 has lost its own address 192.168.0.111")
		time.Sleep(5 * time.Second)
		faulty(one, "eth0 has lost its own address 192.168.0.111")
		regain(one)
	})
	step("this address on both", two, 200*time.Millisecond, func() {
		lose(one)
		lose(two)
		time.Sleep(6 * time.Second)
		if !two.HoldsVIP() {
			t.Error("the active director gave up the VIP")
		}
		regain(two)
		regain(one)
	})
	step("a faulty director is better than none", one, 5*time.Second, func() {
		scenario.IPBatch(one.Host, "route del default")
		faulty(one, "default route")
		two.PowerOff()
		lab.Eventually(t, "it takes over", one.HoldsVIP)
	})
	step("no other director", one, 200*time.Millisecond, func() {
		lose(one)
		time.Sleep(5 * time.Second)
	})
}

// TestLostSubnetRoute: without the route, a director still receives the cluster's messages, but can't send any.
func TestLostSubnetRoute(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	one := c.Directors[0]
	load := impatient(c.Client, farm.VIP4)
	time.Sleep(200 * time.Millisecond)
	scenario.IPBatch(one.Host, "route del 192.168.0.0/24")
	time.Sleep(3 * time.Second)
	if s := one.Status().Cluster; s.Groups[0].State != "fault" || !strings.Contains(fmt.Sprint(s.Notes), "lost the route to its IPv4 subnet") {
		t.Errorf("%+v", s)
	}
	briefOutage(t, "the subnet's route", load, time.Second)
	scenario.IPBatch(one.Host, "route add 192.168.0.0/24 dev eth0")
	lab.Within(t, 5*time.Second, "it is a standby again", func() bool { return one.Status().Cluster.Groups[0].State == "standby" })
	c.AwaitHolder("loadb2")
}
