package cluster

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestGateInCluster has the changes whose outcome depends on other machines, under traffic.
func TestGateInCluster(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	one, two := c.Directors[0], c.Directors[1]
	c.Client.AddAddr("eth0", "192.168.0.9/24")
	load := c.Client.Load("http://192.168.0.105/", lab.Every(200*time.Millisecond))
	good := c.File(0, farm.Witnessed)
	also := func(addr string) string { return "[[vip]]\naddress = \"" + addr + "\"\n" }
	holds := func(addr string) bool { return strings.Contains(one.Host.Run("ip", "addr"), " "+addr+"/") }

	t.Log("another machine's address, also after a restart")
	scenario.Applies(one, good+also("192.168.0.9"), "plan -c "+one.Config(), 1, "192.168.0.9 belongs to another machine")
	scenario.Applies(one, strings.ReplaceAll(good, farm.VIP4, "192.168.0.9"), "apply", 1, "192.168.0.9 belongs to another machine")
	scenario.Applies(one, good+also("fd00::1"), "apply", 1, "fd00::1 belongs to another machine")
	scenario.Applies(one, good+also("192.168.0.9"), "apply --all", 1, "192.168.0.9 belongs to another machine")
	one.Proc.Signal(syscall.SIGUSR2)
	_ = one.Proc.Wait(scenario.SettleLimit)
	one.Start(good + also("192.168.0.9"))
	time.Sleep(5 * time.Second)
	if problem := one.Status().Config.Error; holds("192.168.0.9") || !strings.Contains(problem, "last accepted configuration") {
		t.Errorf("after the restart, the problem is %q", problem)
	}

	t.Log("a free address, on the active director first, beside a router with proxy ARP")
	c.Client.SetSysctl("net.ipv4.ip_forward", "1")
	c.Client.Run("ip", "link", "add", "far", "up", "type", "dummy")
	c.Client.Run("ip", "route", "add", "192.168.0.154/32", "dev", "far")
	c.Client.SetSysctl("net.ipv4.conf.eth0.proxy_arp", "1")
	scenario.Applies(one, good+also("192.168.0.154"), "apply", 0, "")
	lab.Eventually(t, "it is held", func() bool { return holds("192.168.0.154") })
	scenario.Applies(two, c.File(1, farm.Witnessed)+also("192.168.0.154"), "apply", 0, "")
	scenario.Applies(one, good, "apply --all", 0, "warning: the new configuration removes the VIP 192.168.0.154")

	t.Log("a track that fails on all directors")
	typo := c.File(0, farm.Witnessed+"\n[[cluster.track]]\ninterface = \"eht0\"")
	scenario.Applies(one, typo, "apply --all", 1, "no director could take 192.168.0.105")
	if one.Status().Config.Error == "" {
		t.Error("the refusal is no problem")
	}

	t.Log("a server that starts after the change, and a rollback to servers that are gone")
	late := c.Net.Host("web9", "192.168.0.109/24")
	late.SetSysctl("net.ipv4.conf.all.arp_ignore", "1")
	late.SetSysctl("net.ipv4.conf.all.arp_announce", "2")
	late.AddAddr("lo", farm.VIP4+"/32")
	moved := strings.Replace(good, farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2),
		farm.WebFile(`scheduler = "rr"`, `address = "192.168.0.109"`), 1)
	scenario.Applies(one, moved, "apply --all --confirm 1h", 1, "is loaded automatically")
	late.Web(":80", late.Name).Page(farm.TestPage, 200, farm.TestBody)
	lab.Within(t, 5*time.Second, "both use the new server", func() bool {
		return !slices.ContainsFunc(c.Directors, func(l *farm.Director) bool { return farm.FindReal(l.Status(), "web", "192.168.0.109:80").Weight == 0 })
	})
	time.Sleep(time.Second)
	for _, h := range c.Nodes {
		h.Run("iptables", "-A", "INPUT", "-p", "tcp", "--dport", "80", "-j", "REJECT")
	}
	scenario.Applies(two, farm.ReadFile(t, two.Config()), "rollback", 1, "not rolled back, because")
	scenario.Applies(one, moved, "confirm", 0, "")
	scenario.NoneFailed(t, load.Stop())

	t.Log("a trial ends when the address loses its holder")
	scenario.Applies(one, strings.Replace(moved, farm.Witnessed, farm.Witnessed+"\n[[cluster.track]]\ninterface = \"eht0\"", 1),
		"apply --all --force --confirm 1h", 0, "")
	lab.Within(t, 10*time.Second, "the trial ends", func() bool { return one.Status().Config.Trial == nil && two.Status().Config.Trial == nil })
	if problems := one.Status().Config.Error + two.Status().Config.Error; !strings.Contains(problems, "the unconfirmed configuration failed: 192.168.0.105") {
		t.Errorf("the problems are %q", problems)
	}
	lab.Eventually(t, "a director holds it again", func() bool { return one.HoldsVIP() || two.HoldsVIP() })
}
