package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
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
		return scenario.InIPv6(dr) + behindNAT(nat) + "\n[[vip]]\naddress = \"" + gateway + "\"\ninterface = \"eth1\"\n"
	}
	tr := scenario.NewTrial(c)
	tr.Places = append(tr.Places, scenario.Place{Addr: farm.VIP6, Ifname: "eth0", Group: "default"}, scenario.Place{Addr: gateway, Ifname: "eth1", Group: "default"})
	tr.Table = nil
	for _, line := range scenario.TutorialTable {
		tr.Table = append(tr.Table, scenario.InIPv6(line), behindNAT(line))
	}

	one, two := tr.Directors[0], tr.Directors[1]
	c.StartWith(file)
	tr.Whole("the start", "loadb1")
	tr.Begin("http://[fd00::105]/", "[fd00::105]:7")
	tr.TutorialTraffic()

	one.Stop()
	tr.Whole("SIGTERM", "loadb2", planned...)
	one.Start(file(0))
	tr.Whole("the first one is back", "loadb2")

	two.PowerOff()
	tr.AwaitMove("loadb1")
	two.Host.Heal()
	tr.Whole("the second machine died", "loadb1", core.HolderDead)
	two.Start(file(1))
	tr.Whole("the second machine is back", "loadb1")
	tr.End()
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
	tr := scenario.NewTrial(c)
	tr.Places = []scenario.Place{{Addr: farm.VIP4, Ifname: "eth0", Group: "web"}, {Addr: mail4, Ifname: "eth0", Group: "mail"}}
	tr.Table = append([]string{"-A -t 192.168.0.106:80 -s rr", "-a -t 192.168.0.106:80 -r 192.168.0.101:80 -g -w 1"}, tr.Table...)
	file := func(i int) string {
		return c.File(i, scenario.Relaxed) + fmt.Sprintf(`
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
	tr.Await("both groups are held", func() bool {
		return tr.Directors[0].Group("web").Holder != "" && tr.Directors[1].Group("mail").Holder != ""
	})
	arrange(tr, "both serve", apart)
	tr.TutorialTraffic()
	tr.Loads = append(tr.Loads, c.Client.Load("http://192.168.0.106/"))

	tr.Directors[1].PowerOff()
	tr.AwaitMove("loadb1")
	tr.Whole("the second machine died", "loadb1")
	tr.Because("the second machine died", tr.Directors[0], "mail", core.HolderDead)
	tr.Directors[1].Host.Heal()
	tr.Directors[1].Start(file(1))
	tr.Whole("it is back", "loadb1")
	arrange(tr, "both serve again", apart)
	tr.Served("both serve again")
	tr.End()
}

// arrange moves each group to a director, if it isn't there already.
func arrange(tr *scenario.Trial, what string, where map[string]string) {
	tr.T.Helper()
	tr.Await(what, func() bool {
		all := true
		for group, to := range where {
			l := tr.LB(to)
			if l.Group(group).Holder == to {
				continue
			}
			all = false
			out, code := l.Try("failover", "--group", group, "--to", to)
			tr.T.Logf("failover --group %s --to %s: exit %d: %s", group, to, code, strings.TrimSpace(out))
		}
		return all
	})
	tr.Placed(what, where)
}
