package sync

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestResetFiltersAreRepaired takes the filters from the standby in several ways. Each time,
// the next planned failover keeps the new connections.
func TestResetFiltersAreRepaired(t *testing.T) {
	c := farm.NewCluster(t, 2)
	// The directors' addresses move from eth0 to an interface on top of it.
	create := func(i int, name string) {
		h := c.Directors[i].Host
		h.Run("ip", "link", "add", name, "link", "eth0", "type", "macvlan", "mode", "bridge")
		h.Run("ip", "link", "set", name, "up")
		h.AddAddr(name, fmt.Sprintf("192.168.0.%d/24", 111+i))
	}
	for i, l := range c.Directors {
		l.Host.Run("ip", "addr", "flush", "dev", "eth0")
		l.Host.SetSysctl("net.ipv4.conf.eth0.arp_ignore", "1")
		create(i, "lan")
		l.Start(strings.Replace(c.Head(i, farm.Witnessed), "interface = \"eth0\"\n", "", 1) + scenario.OnBothNodes("echo", scenario.EchoService))
	}
	ready := func(active *farm.Director) {
		t.Helper()
		time.Sleep(10 * time.Second)
		for _, l := range c.Directors {
			if s := l.Status(); s.Active != (l == active) || s.Cluster.Sync.Error != "" {
				t.Fatalf("%s: active %v, sync %+v", l.Name, s.Active, s.Cluster.Sync)
			}
		}
	}
	one, two := c.Directors[0], c.Directors[1]
	ready(one)

	two.Host.Run("ip", "link", "del", "lan")
	time.Sleep(2 * time.Second)
	create(1, "lan")
	ready(one)
	lateFailover(c, "the interface was created again", two)

	one.Host.Run("tc", "qdisc", "del", "dev", "lan", "clsact")
	time.Sleep(3 * time.Second)
	lateFailover(c, "the qdisc was deleted", one)

	two.Host.Run("ip", "link", "del", "lan")
	create(1, "other")
	ready(one)
	lateFailover(c, "the address is on a new interface", two)
}

// TestFiltersEndWithoutLoss has a new holder whose queue is never empty. Deleting the filters' qdisc would drop what waits there.
func TestFiltersEndWithoutLoss(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	one, two := c.Directors[0], c.Directors[1]
	two.Host.Run("tc", "qdisc", "add", "dev", "eth0", "root", "netem", "delay", "30ms")
	one.WantExit(0, "failover")

	load := c.Client.Load("http://192.168.0.105/", lab.Every(10*time.Millisecond))
	lab.Eventually(t, "the filters are gone", func() bool { return two.Host.Run("tc", "filter", "show", "dev", "eth0", "egress") == "" })
	two.StopWith(syscall.SIGUSR2, 10*time.Second)
	two.Start(c.File(1, farm.Witnessed))
	scenario.NoneFailed(t, load.Stop())

	c.AwaitHolder("loadb2")
	one.WantExit(0, "failover", "--force", "--to", "loadb1")
	time.Sleep(5 * time.Second)
	one.Stop()
	if out := one.Host.Run("tc", "qdisc", "show", "dev", "eth0"); strings.Contains(out, "clsact") {
		t.Errorf("the qdisc has stayed after a stop:\n%s", out)
	}
}

// TestStandbyAsRouter has a standby that is the gateway of the real servers. It blocks its own resets from the VIPs,
// but forwards theirs.
func TestStandbyAsRouter(t *testing.T) {
	c := farm.NewCluster(t, 2)
	standby := c.Directors[1].Host
	for _, key := range []string{"net.ipv4.ip_forward", "net.ipv6.conf.all.forwarding"} {
		standby.SetSysctl(key, "1")
	}
	standby.SetSysctl("net.ipv6.conf.eth0.hop_limit", "100")
	for _, h := range c.Nodes {
		h.AddAddr("lo", farm.VIP6+"/128")
		h.Run("ip", "route", "add", "192.168.0.1/32", "via", "192.168.0.112")
		h.Run("ip", "route", "add", "fd00::1/128", "via", "fd00::112")
		for _, key := range []string{"ipv4.conf.all", "ipv4.conf.eth0", "ipv6.conf.eth0"} {
			h.SetSysctl("net."+key+".accept_redirects", "0")
		}
	}
	c.StartServices(scenario.OnBothNodes("closed4", `address = "192.168.0.105:9"`) + scenario.OnBothNodes("closed6", `address = "[fd00::105]:9"`))
	time.Sleep(10 * time.Second)
	for _, vip := range []string{farm.VIP4, farm.VIP6} {
		if _, err := c.Client.Dial("tcp", scenario.Target(vip, 9), 2*time.Second); !strings.Contains(fmt.Sprint(err), "refused") {
			t.Errorf("%s: %v, want the real server's refusal", vip, err)
		}
	}
	for _, vip := range []string{farm.VIP4, farm.VIP6} { // the standby answers as it does at the start of a takeover
		standby.Run("ip", "route", "add", "local", vip, "dev", "lo")
		c.Client.Run("ip", "neigh", "replace", vip, "lladdr", standby.MAC().String(), "dev", "eth0")
		_, _ = c.Client.Dial("tcp", scenario.Target(vip, 10), 500*time.Millisecond)
	}
	// A filter that was replaced would have let resets pass meanwhile.
	list := standby.Run("tc", "-s", "filter", "show", "dev", "eth0", "egress")
	if old := regexp.MustCompile(`installed ([5-9]|\d\d+) sec`).FindAllString(list, -1); len(old) != 2 {
		t.Errorf("want two filters from the start:\n%s", list)
	}
	if dropped := regexp.MustCompile(`dropped [1-9]`).FindAllString(list, -1); len(dropped) != 2 {
		t.Errorf("want that both filters drop the standby's own resets:\n%s", list)
	}
}

// TestResetFiltersBesideOthers has a standby with the qdisc ingress, and one that is killed
// and leaves its filters.
func TestResetFiltersBesideOthers(t *testing.T) {
	c := farm.NewCluster(t, 2)
	standby := c.Directors[1]
	filters := func(side string) bool {
		return strings.Contains(standby.Host.Run("tc", "filter", "show", "dev", "eth0", side), "pref 7760")
	}
	reported := func() bool {
		return strings.Contains(fmt.Sprint(standby.Status().Cluster.Problems), "eth0: it has the qdisc ingress")
	}
	standby.Host.Run("tc", "qdisc", "add", "dev", "eth0", "ingress")
	file := c.Head(1, farm.Witnessed) + scenario.OnBothNodes("echo", scenario.EchoService)
	c.StartServices(scenario.OnBothNodes("echo", scenario.EchoService))
	lab.Eventually(t, "status reports the qdisc", reported)
	if filters("ingress") {
		t.Error("there are filters for incoming packets")
	}
	standby.Host.Run("tc", "qdisc", "del", "dev", "eth0", "ingress")
	lab.Eventually(t, "the standby has its filters", func() bool { return !reported() && filters("egress") })

	kill := func() {
		standby.Proc.Kill()
		_ = standby.Proc.Wait(5 * time.Second)
	}
	kill()
	state := standby.StateDir()
	standby.Must("clean", "--state-dir", state)
	if filters("egress") {
		t.Error("ipvsd clean left the filters")
	}
	standby.Start(file)
	lab.Eventually(t, "the standby has its filters again", func() bool { return filters("egress") })
	kill()
	c.Directors[0].Stop()
	standby.Start(fmt.Sprintf("[director]\nstate_dir = %q\n", state) + scenario.OnBothNodes("echo", scenario.EchoService))
	lab.Eventually(t, "without [cluster], a closed port refuses clients", func() bool {
		_, err := c.Client.Dial("tcp", farm.VIP4+":81", time.Second)
		return standby.HoldsVIP() && strings.Contains(fmt.Sprint(err), "refused")
	})
}
