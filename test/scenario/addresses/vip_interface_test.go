package addresses

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// insideVIPs name no interface. Their network is not that of the default route.
const insideVIPs = `
[[vip]]
address = "10.0.0.1/24"
label = "inside"
routes = ["198.51.100.0/24 via 10.0.0.9"]

[[vip]]
address = "fd01::1/64"
`

// TestVIPFindsItsInterface gives one file to two directors whose interfaces have different names. The second one gets its
// addresses after its start.
func TestVIPFindsItsInterface(t *testing.T) {
	c := farm.NewCluster(t, 2)
	one, two := c.Directors[0], c.Directors[1]
	c.Net.Bridge("inside")
	inside := c.Net.Bare("inside").Attach("inside", "eth0", "10.0.0.9/24", "fd01::9/64")
	one.Host.Attach("inside", "eth1", "10.0.0.2/24", "fd01::2/64")
	two.Host.Attach("inside", "ens19")
	for _, l := range c.Directors {
		l.Host.Route("default", "192.168.0.1")
		l.Host.Web(":8080", l.Name)
	}
	file := func(i int) string {
		return strings.Replace(c.File(i, farm.Witnessed), "interface = \"eth0\"\n", "", 1) + insideVIPs
	}
	serves := func(l *farm.Director, ifname string) {
		t.Helper()
		c.AwaitHolder(l.Name)
		for _, url := range []string{"http://10.0.0.1:8080/", "http://[fd01::1]:8080/"} {
			lab.Eventually(t, l.Name+" answers for "+url, func() bool {
				got, _ := inside.Get(url, time.Second)
				return strings.Contains(got, l.Name)
			})
		}
		if got := l.Host.Run("ip", "address", "show", "label", "inside"); !strings.Contains(got, "10.0.0.1/24") {
			t.Errorf("%s has no address with the label: %s", l.Name, got)
		}
		if got := l.Host.Run("ip", "route", "show", "198.51.100.0/24"); !strings.Contains(got, "dev "+ifname) {
			t.Errorf("%s has no route through %s: %s", l.Name, ifname, got)
		}
	}
	c.StartWith(file)
	serves(one, "eth1")
	const reason = "no interface has a subnet with 10.0.0.1: set its interface in [[vip]]"
	if g := two.Status().Cluster.Groups[0]; g.State != "fault" || !strings.Contains(g.Reason, reason) {
		t.Errorf("without the subnet: %s: %s", g.State, g.Reason)
	}
	if out, code := farm.TryOn(t, two.Host, "config", "check", "-c", two.Config()); code != 1 || !strings.Contains(out, reason) {
		t.Errorf("config check without the subnet: exit %d\n%s", code, out)
	}

	two.Host.AddAddr("ens19", "10.0.0.3/24")
	two.Host.AddAddr("ens19", "fd01::3/64")
	lab.Eventually(t, "the second director takes over", func() bool {
		_, code := one.Try("failover")
		time.Sleep(time.Second)
		return code == 0
	})
	serves(two, "ens19")

	two.Write(file(1) + "[[vip]]\naddress = \"203.0.113.1/24\"\n")
	if out, code := two.Try("apply"); code == 0 || !strings.Contains(out, "subnet with 203.0.113.1") {
		t.Errorf("apply with a VIP in no subnet: exit %d\n%s", code, out)
	}
	serves(two, "ens19")
}

// TestVIPWaitsForItsSubnet starts a single director before its interface has an address.
func TestVIPWaitsForItsSubnet(t *testing.T) {
	f := farm.New(t, 0)
	f.Net.Bridge("inside")
	f.Host.Attach("inside", "eth1")
	f.Host.Route("default", "192.168.0.1")
	f.StartReady(insideVIPs)
	f.Await("the status says what is missing", func(s status.Status) bool {
		return len(s.Addresses) > 0 && strings.Contains(s.Addresses[0].Error, "no interface has a subnet")
	})
	f.Host.AddAddr("eth1", "10.0.0.2/24")
	f.Host.AddAddr("eth1", "fd01::2/64")
	lab.Eventually(t, "eth1 has the VIPs", func() bool {
		return farm.HasAddress(f.Host, "eth1", "10.0.0.1/24") && farm.HasAddress(f.Host, "eth1", "fd01::1/64")
	})
}
