package scenario

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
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

func hasAddress(h *lab.Host, ifname, prefix string) bool {
	return slices.Contains(h.Addrs(ifname), netip.MustParsePrefix(prefix))
}

// TestVIPFindsItsInterface gives one file to two directors whose interfaces have different names. The second one gets its
// addresses after its start.
func TestVIPFindsItsInterface(t *testing.T) {
	c := newCluster(t, 2)
	one, two := c.lbs[0], c.lbs[1]
	c.net.Bridge("inside")
	inside := c.net.Bare("inside").Attach("inside", "eth0", "10.0.0.9/24", "fd01::9/64")
	one.host.Attach("inside", "eth1", "10.0.0.2/24", "fd01::2/64")
	two.host.Attach("inside", "ens19")
	for _, l := range c.lbs {
		l.host.Route("default", "192.168.0.1")
		l.host.Web(":8080", l.name)
	}
	file := func(i int) string {
		return strings.Replace(c.file(i, witnessed), "interface = \"eth0\"\n", "", 1) + insideVIPs
	}
	serves := func(l *lb, ifname string) {
		t.Helper()
		c.oneHolder(l.name)
		for _, url := range []string{"http://10.0.0.1:8080/", "http://[fd01::1]:8080/"} {
			lab.Eventually(t, l.name+" answers for "+url, func() bool {
				got, _ := inside.Get(url, time.Second)
				return strings.Contains(got, l.name)
			})
		}
		if got := l.host.Run("ip", "address", "show", "label", "inside"); !strings.Contains(got, "10.0.0.1/24") {
			t.Errorf("%s has no address with the label: %s", l.name, got)
		}
		if got := l.host.Run("ip", "route", "show", "198.51.100.0/24"); !strings.Contains(got, "dev "+ifname) {
			t.Errorf("%s has no route through %s: %s", l.name, ifname, got)
		}
	}
	c.startWith(file)
	serves(one, "eth1")
	const reason = "no interface has a subnet with 10.0.0.1: set its interface in [[vip]]"
	if g := two.status().Cluster.Groups[0]; g.State != "fault" || !strings.Contains(g.Reason, reason) {
		t.Errorf("without the subnet: %s: %s", g.State, g.Reason)
	}
	if out, code := tryOn(t, two.host, "config", "check", "-c", two.config()); code != 1 || !strings.Contains(out, reason) {
		t.Errorf("config check without the subnet: exit %d\n%s", code, out)
	}

	two.host.AddAddr("ens19", "10.0.0.3/24")
	two.host.AddAddr("ens19", "fd01::3/64")
	lab.Eventually(t, "the second director takes over", func() bool {
		_, code := tryOn(t, one.host, "failover", "--socket", one.socket())
		time.Sleep(time.Second)
		return code == 0
	})
	serves(two, "ens19")

	mustWrite(t, two.config(), file(1)+"[[vip]]\naddress = \"203.0.113.1/24\"\n")
	if out, code := tryOn(t, two.host, "apply", "--socket", two.socket()); code == 0 || !strings.Contains(out, "subnet with 203.0.113.1") {
		t.Errorf("apply with a VIP in no subnet: exit %d\n%s", code, out)
	}
	serves(two, "ens19")
}

// TestVIPWaitsForItsSubnet starts a single director before its interface has an address.
func TestVIPWaitsForItsSubnet(t *testing.T) {
	f := newFarm(t, 0)
	f.net.Bridge("inside")
	f.director.Attach("inside", "eth1")
	f.director.Route("default", "192.168.0.1")
	f.start(insideVIPs)
	f.eventually("the status says what is missing", func(s status.Status) bool {
		return len(s.Addresses) > 0 && strings.Contains(s.Addresses[0].Error, "no interface has a subnet")
	})
	f.director.AddAddr("eth1", "10.0.0.2/24")
	f.director.AddAddr("eth1", "fd01::2/64")
	lab.Eventually(t, "eth1 has the VIPs", func() bool {
		return hasAddress(f.director, "eth1", "10.0.0.1/24") && hasAddress(f.director, "eth1", "fd01::1/64")
	})
}
