package scenario

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// TestClusterKinds has a cluster whose gossip, witness and tutorial's service are
// IPv6, and whose IPv4 service is nat: its real servers are on a network of their
// own, and their gateway is an address that moves along. The held connections
// live through a planned move and through a machine's death.
func TestClusterKinds(t *testing.T) {
	const gateway = "10.0.0.254"
	c := farm.NewCluster(t, 2)
	for i, l := range c.Directors {
		l.Host.Attach("inside", "eth1", fmt.Sprintf("10.0.0.%d/24", 111+i))
	}
	for i, h := range c.Nodes {
		h.Run(farm.Binary(), "realserver", "setup", "--method", "dr", "--vip", farm.VIP4, "--vip", farm.VIP6)
		inner := c.Net.Bare(fmt.Sprintf("inner%d", i+1)).Attach("inside", "eth0", fmt.Sprintf("10.0.0.%d/24", 11+i))
		inner.Route("default", gateway)
		inner.Web(":80", fmt.Sprintf("web%d", i+1)).Page(farm.TestPage, 200, farm.TestBody)
		inner.Echo("tcp", ":7", inner.Name)
	}
	file := func(i int) string {
		dr := c.File(i, farm.Witnessed)
		_, virtuals, _ := strings.Cut(dr, "\n[[virtual]]")
		nat := strings.NewReplacer(`name = "`, `name = "nat-`, `scheduler = "rr"`, "scheduler = \"rr\"\nforward = \"nat\"").Replace("\n[[virtual]]" + virtuals)
		return inIPv6(dr) + behindNAT(nat) + "\n[[vip]]\naddress = \"" + gateway + "\"\ninterface = \"eth1\"\n"
	}
	tr := newTrial(c)
	tr.places = append(tr.places, place{farm.VIP6, "eth0", "default"}, place{gateway, "eth1", "default"})
	tr.table = nil
	for _, line := range tutorialTable {
		tr.table = append(tr.table, inIPv6(line), behindNAT(line))
	}

	one, two := tr.Directors[0], tr.Directors[1]
	c.StartWith(file)
	tr.whole("the start", "loadb1")
	tr.begin("http://[fd00::105]/", "[fd00::105]:7")
	tr.tutorialTraffic()

	one.Stop()
	tr.whole("SIGTERM", "loadb2", planned...)
	one.Start(file(0))
	tr.whole("the first one is back", "loadb2")

	two.PowerOff()
	tr.awaitMove("loadb1")
	two.Host.Heal()
	tr.whole("the second machine died", "loadb1", core.HolderDead)
	two.Start(file(1))
	tr.whole("the second machine is back", "loadb1")
	tr.end()
}

// inIPv6 replaces the farm's IPv4 addresses by their likes.
func inIPv6(text string) string {
	text = regexp.MustCompile(`192\.168\.0\.(\d+):(\d+)`).ReplaceAllString(text, "[fd00::$1]:$2")
	return regexp.MustCompile(`192\.168\.0\.(\d+)`).ReplaceAllString(text, "fd00::$1")
}

// behindNAT replaces the real servers by those of the inner network.
func behindNAT(text string) string {
	return strings.NewReplacer(" -g ", " -m ", "192.168.0.101", "10.0.0.11", "192.168.0.102", "10.0.0.12").Replace(text)
}

// TestClusterGroups has two directors that serve at once: each is the better one
// for an address of its own, and has the other's while that is dead.
func TestClusterGroups(t *testing.T) {
	const mail4 = "192.168.0.106"
	c := farm.NewCluster(t, 2)
	for _, h := range c.Nodes {
		h.Run(farm.Binary(), "realserver", "setup", "--method", "dr", "--vip", farm.VIP4, "--vip", mail4)
	}
	tr := newTrial(c)
	tr.places = []place{{farm.VIP4, "eth0", "web"}, {mail4, "eth0", "mail"}}
	tr.table = append([]string{"-A -t 192.168.0.106:80 -s rr", "-a -t 192.168.0.106:80 -r 192.168.0.101:80 -g -w 1"}, tr.table...)
	file := func(i int) string {
		return c.File(i, relaxed) + fmt.Sprintf(`
[[virtual]]
name = "mail"
address = "192.168.0.106:80"
scheduler = "rr"
[[virtual.real]]
address = "192.168.0.101"

[[group]]
name = "web"
vips = ["192.168.0.105"]
priority = %d

[[group]]
name = "mail"
vips = ["192.168.0.106"]
priority = %d
`, 100-50*i, 50+50*i)
	}
	apart := map[string]string{"web": "loadb1", "mail": "loadb2"}
	for i, l := range c.Directors {
		l.Start(file(i))
	}
	tr.await("both groups are held", func() bool {
		return tr.Directors[0].Group("web").Holder != "" && tr.Directors[1].Group("mail").Holder != ""
	})
	tr.arrange("both serve", apart)
	tr.tutorialTraffic()
	tr.loads = append(tr.loads, c.Client.Load("http://192.168.0.106/"))

	tr.Directors[1].PowerOff()
	tr.awaitMove("loadb1")
	tr.whole("the second machine died", "loadb1")
	tr.because("the second machine died", tr.Directors[0], "mail", core.HolderDead)
	tr.Directors[1].Host.Heal()
	tr.Directors[1].Start(file(1))
	tr.whole("it is back", "loadb1")
	tr.arrange("both serve again", apart)
	tr.served("both serve again")
	tr.end()
}

// arrange moves each group to a director, if it isn't there already.
func (tr *trial) arrange(what string, where map[string]string) {
	tr.T.Helper()
	tr.await(what, func() bool {
		all := true
		for group, to := range where {
			l := tr.lb(to)
			if l.Group(group).Holder == to {
				continue
			}
			all = false
			out, code := l.Try("failover", "--group", group, "--to", to)
			tr.T.Logf("failover --group %s --to %s: exit %d: %s", group, to, code, strings.TrimSpace(out))
		}
		return all
	})
	tr.placed(what, where)
}

// awaitMove waits until a director has all addresses: before that a dead one
// must not come back.
func (tr *trial) awaitMove(name string) {
	tr.T.Helper()
	tr.await(name+" takes over", func() bool {
		for _, p := range tr.places {
			if !p.isOn(tr.lb(name)) {
				return false
			}
		}
		return true
	})
}
