package addresses

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// routedVIPs are on an interface that has no address of its own. All answers to the outside need their routes and rules.
const routedVIPs = `
[[vip]]
address = "203.0.113.10/24"
interface = "eth1"
label = "eth1:web"
routes = ["default via 203.0.113.1 table 7", "10.7.0.0/24 via 203.0.113.1 src 203.0.113.10", "blackhole 10.8.0.0/24 metric 5"]
rules = ["from 203.0.113.10 table 7", "fwmark 0x10/0xf0 iif eth1 priority 100 table 1000"]
[[vip]]
address = "2001:db8:1::10/64"
interface = "eth1"
routes = ["default via 2001:db8:1::1 table 7", "2001:db8:7::/64 via 2001:db8:1::1 src 2001:db8:1::10", "unreachable 2001:db8:8::/64"]
rules = ["from 2001:db8:1::10 table 7"]
`

// routesOfIPVSD returns the routes and rules that ipvsd has added on a host.
func routesOfIPVSD(h *lab.Host) string {
	return h.Run("sh", "-c", "for v in 4 6; do ip -$v route show table all; ip -$v rule; done | grep 'proto 118' | grep -v '^local' || true")
}

// TestRoutesMoveWithTheVIP serves clients behind a router through an interface that has nothing but VIPs.
func TestRoutesMoveWithTheVIP(t *testing.T) {
	c := farm.ClusterOf(farm.New(t, 0), 2)
	one, two := c.Directors[0], c.Directors[1]
	c.Net.Bridge("public")
	c.Net.Bridge("outside")
	router := c.Net.Bare("router").Attach("public", "eth0", "203.0.113.1/24", "2001:db8:1::1/64").
		Attach("outside", "eth1", "198.51.100.254/24", "2001:db8:f::fe/64")
	router.SetSysctl("net.ipv4.ip_forward", "1")
	router.SetSysctl("net.ipv6.conf.all.forwarding", "1")
	far := c.Net.Bare("far").Attach("outside", "eth0", scenario.Outside4+"/24", scenario.Outside6+"/64")
	far.Route("0.0.0.0/0", "198.51.100.254")
	far.Route("::/0", "2001:db8:f::fe")
	for _, l := range c.Directors {
		l.Host.Attach("public", "eth1").Web(":80", l.Name)
		scenario.IPBatch(l.Host, "route add 10.7.0.0/24 via 192.168.0.1; rule add from 203.0.113.10 table 7 priority 30000") // not ipvsd's
	}
	file := func(i int) string { return addressOnly(c, i) + routedVIPs }
	served := func(what string, by *farm.Director) {
		t.Helper()
		for _, vip := range []string{"203.0.113.10", "2001:db8:1::10"} {
			for _, client := range []*lab.Host{router, far} {
				lab.Eventually(t, fmt.Sprintf("%s: %s serves %s at %s", what, by.Name, client.Name, vip), func() bool {
					body, _ := client.Get("http://"+scenario.Target(vip, 80)+"/", 300*time.Millisecond)
					return strings.Contains(body, by.Name)
				})
			}
		}
		awaitSource(t, by.Host, "203.0.113.10", "10.7.0.1")
	}
	clean := func(what string, l *farm.Director) {
		t.Helper()
		lab.Within(t, time.Second, what+": nothing is left", func() bool { return routesOfIPVSD(l.Host) == "" })
		if scenario.SourceFor(l.Host, "10.7.0.1") == "" || !strings.Contains(l.Host.Run("ip", "rule"), "30000:") {
			t.Errorf("%s: the route or the rule of another program is gone", what)
		}
	}
	c.StartWith(file)
	served("start", one)
	clean("standby", two)
	all := routesOfIPVSD(one.Host)
	if n := strings.Count(all, "proto 118"); n != 10 { // with the IPv6 subnet's route
		t.Errorf("%d routes and rules:\n%s", n, all)
	}
	one.Host.Run("sh", "-c", "ip addr show label eth1:web | grep 203.0.113.10/24")

	for _, harm := range []string{
		"route flush table 7", "route del 10.7.0.0/24 proto 118", "rule del priority 100", "route del 2001:db8:1::/64",
		"addr del 2001:db8:1::10/64 dev eth1", "addr flush dev eth1 scope global",
	} {
		scenario.IPBatch(one.Host, harm)
		lab.Within(t, time.Second, "repaired after "+harm, func() bool { return routesOfIPVSD(one.Host) == all })
	}
	scenario.IPBatch(one.Host, "route del 203.0.113.0/24")
	served("repairs", one)

	loads := []*lab.Load{impatient(far, "203.0.113.10"), impatient(far, "2001:db8:1::10")}
	one.Reload(strings.Replace(file(0), "eth1:web", "eth1:www", 1))
	lab.Within(t, time.Second, "the label changes", func() bool { return strings.Contains(one.Host.Run("ip", "addr"), "eth1:www") })
	one.StopWith(syscall.SIGUSR2, 10*time.Second)
	one.Start(file(0))
	time.Sleep(3 * time.Second)
	if log := one.Proc.Output(); strings.Contains(log, "route removed") || strings.Contains(log, "rule removed") {
		t.Error("the restart removed routes or rules")
	}
	for _, load := range loads {
		scenario.NoneFailed(t, load.Stop())
	}

	one.Reload(strings.Replace(file(0), "blackhole 10.8.0.0/24", "10.9.0.0/24 via 10.99.0.1", 1))
	lab.Within(t, time.Second, "a route that can't be added is an error", func() bool {
		return addressError(one.Status(), `add the route "10.9.0.0/24 via 10.99.0.1 metric 5"`) &&
			!strings.Contains(routesOfIPVSD(one.Host), "10.8.0.0")
	})
	served("a wrong route", one)

	one.Try("failover")
	served("failover", two)
	clean("failover", one)

	two.Proc.Kill()
	c.AwaitHolder(one.Name)
	served("kill", one)
	two.Start(file(1))
	clean("start after kill", two)

	one.Proc.Kill()
	one.Must("clean", "--state-dir", one.StateDir())
	clean("ipvsd clean", one)
	c.AwaitHolder(two.Name)
	two.Stop()
	clean("stop", two)
}

// TestRoutesOfSharedVIPs: with holders = "all", a director has the routes while it has the address.
func TestRoutesOfSharedVIPs(t *testing.T) {
	c := farm.ClusterOf(farm.New(t, 0), 1)
	l := c.Directors[0]
	head := c.Head(0, "")
	l.Start(head + `
[[group]]
name = "edge"
vips = ["203.0.113.10"]
holders = "all"
[[vip]]
address = "203.0.113.10"
label = "lo:edge"
routes = ["10.7.0.0/24 via 192.168.0.1 src 203.0.113.10"]
rules = ["from 203.0.113.10 table 7"]
`)
	lab.Eventually(t, "both are there", func() bool { return strings.Count(routesOfIPVSD(l.Host), "proto 118") == 2 })
	awaitSource(t, l.Host, "203.0.113.10", "10.7.0.1")
	l.Host.Run("sh", "-c", "ip addr show label lo:edge | grep 203.0.113.10")
	l.Stop()
	if left := routesOfIPVSD(l.Host); left != "" {
		t.Errorf("left after the stop:\n%s", left)
	}
}

// TestHookAfterRepair: the kernel removes a route with its source address, so the hook that added it runs again.
func TestHookAfterRepair(t *testing.T) {
	c := farm.NewCluster(t, 1)
	l := c.Directors[0]
	l.Start(strings.Replace(c.File(0, `[cluster.hooks]
active = ["/bin/ip", "route", "replace", "10.7.0.0/24", "via", "192.168.0.1", "src", "192.168.0.105"]`),
		"[director]", "[director]\ninherit_capabilities = true", 1))
	lab.Eventually(t, "the hook has run", func() bool { return scenario.SourceFor(l.Host, "10.7.0.1") == farm.VIP4 })
	l.Host.DelAddr("eth0", farm.VIP4+"/32")
	awaitSource(t, l.Host, farm.VIP4, "10.7.0.1")
}

// TestLinkLocalVIP: the same link-local address on another link is not the VIP.
func TestLinkLocalVIP(t *testing.T) {
	f := farm.New(t, 0)
	f.Net.Bridge("other")
	f.Host.Attach("other", "eth1", "fe80::1/64").Web(":80", "director")
	f.StartReady("[[vip]]\naddress = \"fe80::1/64\"\ninterface = \"eth0\"\n")
	f.Await("the VIP is added", func(s status.Status) bool { return s.Addresses[0].State == status.AddressAdded })
	f.Client.Run("curl", "-gsSf", "-m", "3", "http://[fe80::1%25eth0]/")
}

// TestRoutesInVRF: the VIP's routes are in the table of its VRF, and the same address in another VRF is not the VIP.
func TestRoutesInVRF(t *testing.T) {
	f := farm.New(t, 0)
	d := f.Host
	withOutside(f.Network)
	scenario.IPBatch(d, "addr flush dev eth0 scope global; link add blue type vrf table 10; link set blue up; link set eth0 master blue;"+
		"link add other type dummy; link set other up; addr add 192.168.0.105/24 dev other; addr add fd00::105/64 dev other")
	d.SetSysctl("net.ipv4.tcp_l3mdev_accept", "1")
	d.Web(":80", "director")
	f.StartReady(`
[[vip]]
address = "192.168.0.105/24"
interface = "eth0"
routes = ["default via 192.168.0.1"]
[[vip]]
address = "fd00::105/64"
interface = "eth0"
routes = ["default via fd00::1"]
`)
	for from, to := range map[string]string{scenario.Outside4: farm.VIP4, scenario.Outside6: farm.VIP6} {
		f.Client.Run("curl", "-gsSf", "-m", "5", "--interface", from, "http://"+scenario.Target(to, 80)+"/")
	}
	if routes := routesOfIPVSD(d); strings.Count(routes, "table 10") != 3 || strings.Count(routes, "proto 118") != 3 {
		t.Errorf("want two default routes and that of the IPv6 subnet, all in table 10:\n%s", routes)
	}
}
