package addresses

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// withOutside gives the hosts default routes, and the client's host the outside world.
func withOutside(f *farm.Network, hosts ...*lab.Host) {
	f.Client.AddAddr("lo", scenario.Outside4+"/32")
	f.Client.AddAddr("lo", scenario.Outside6+"/128")
	for _, h := range hosts {
		h.Route("0.0.0.0/0", scenario.Gateway4)
		h.Route("::/0", scenario.Gateway6)
	}
}

// awaitSource waits until a host connects from an address to all the others.
func awaitSource(t *testing.T, h *lab.Host, from string, to ...string) {
	t.Helper()
	for _, a := range to {
		lab.Within(t, time.Second, fmt.Sprintf("%s connects from %s to %s", h.Name, from, a), func() bool { return scenario.SourceFor(h, a) == from })
	}
}

// briefOutage stops a load and fails the test if its clients had to wait for the limit or longer.
func briefOutage(t *testing.T, what string, load *lab.Load, limit time.Duration) {
	t.Helper()
	r := load.Stop()
	t.Logf("%s: %v", what, r)
	if r.OK == 0 || r.Outage.Open || r.Outage.Duration() >= limit {
		t.Errorf("%s: clients waited too long", what)
	}
}

// impatient is a client that never waits for a retransmission, so that its outage is the time without service.
func impatient(client *lab.Host, addr string, options ...lab.LoadOption) *lab.Load {
	options = append(options, lab.Every(50*time.Millisecond), lab.Deadline(300*time.Millisecond))
	return client.Load("http://"+scenario.Target(addr, 80)+"/", options...)
}

func addressError(s status.Status, text string) bool {
	return slices.ContainsFunc(s.Addresses, func(a status.Address) bool { return strings.Contains(a.Error, text) })
}

// TestOwnAddressInAnyOrder does to a single director what network managers do. Afterwards the machine has its routes
// and connects from its own addresses, and the VIPs have their prefixes.
func TestOwnAddressInAnyOrder(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	d := f.Host
	// What release 261810f left after a DHCP restart: the own address is secondary and has no route.
	scenario.IPBatch(d, "addr del 192.168.0.103/24 dev eth0; addr add 192.168.0.105/24 dev eth0 label eth0:vip metric 7760240 noprefixroute;"+
		"addr add 192.168.0.103/24 dev eth0")
	f.StartReady(scenario.PrefixedVIPs + "[[vip]]\naddress = \"192.168.0.107\"\ninterface = \"eth0\"\n" + farm.WebFile("", farm.Real1))
	awaitSource(t, d, "192.168.0.103", "192.168.0.101")
	withOutside(f.Network, d)
	f.AwaitState("web", f.Node(0, false), "up")
	const (
		del, flush = "addr del 192.168.0.103/24 dev eth0", "addr flush dev eth0 scope global"
		add        = "addr add 192.168.0.103/24 dev eth0; route replace default via 192.168.0.1"
		add6       = "addr replace fd00::103/64 dev eth0 nodad; route replace default via fd00::1"
	)
	for _, promote := range []string{"0", "1"} {
		for _, tt := range []struct {
			name, own string
			batches   []string // with a pause after each
		}{
			{"delete and add at once", "192.168.0.103", []string{del + ";" + add}},
			{"delete, add later", "192.168.0.103", []string{del, add}},
			{"flush and add at once", "192.168.0.103", []string{flush + ";" + add + ";" + add6}},
			{"flush, add later", "192.168.0.103", []string{flush, add, add6}},
			{"ifdown and ifup", "192.168.0.103", []string{del + "; link set eth0 down; link set eth0 up;" + add, add6}},
			{"NetworkManager", "192.168.0.103", []string{del, "addr add 192.168.0.103/24 dev eth0 noprefixroute;" +
				"route add 192.168.0.0/24 dev eth0 src 192.168.0.103 metric 100; route replace default via 192.168.0.1"}},
			{"a larger subnet", "192.168.0.103", []string{del, strings.Replace(add, "/24", "/16", 1)}},
			{"a single address", "192.168.0.103", []string{
				"addr del 192.168.0.103/16 dev eth0", "addr add 192.168.0.103/32 dev eth0; route replace default via 172.31.1.1 dev eth0 onlink",
			}},
			{"another lease", "192.168.0.99", []string{"addr del 192.168.0.103/32 dev eth0", strings.Replace(add, "103", "99", 1)}},
			{"the first lease again", "192.168.0.103", []string{"addr del 192.168.0.99/24 dev eth0;" + add}},
		} {
			what := fmt.Sprintf("%s, promote_secondaries=%s", tt.name, promote)
			d.SetSysctl("net.ipv4.conf.all.promote_secondaries", "0")
			d.SetSysctl("net.ipv4.conf.eth0.promote_secondaries", promote)
			load := impatient(f.Client, farm.VIP4)
			for _, batch := range tt.batches {
				time.Sleep(150 * time.Millisecond)
				scenario.IPBatch(d, batch)
			}
			time.Sleep(time.Second)
			briefOutage(t, what, load, time.Second)
			awaitSource(t, d, tt.own, "192.168.0.101", scenario.Outside4)
			awaitSource(t, d, "fd00::103", "fd00::101", scenario.Outside6)
			got := fmt.Sprint(d.Addrs("eth0"))
			if !strings.HasPrefix(got, "["+tt.own+"/") || strings.Count(got, "192.168.0.") != 4 ||
				!strings.Contains(got, "192.168.0.105/24") || !strings.Contains(got, "192.168.0.106/24") || !strings.Contains(got, "fd00::105/64") {
				t.Fatalf("%s: eth0 has %s", what, got)
			}
			f.Await("no address has an error", func(s status.Status) bool {
				return !slices.ContainsFunc(s.Addresses, func(a status.Address) bool { return a.Error != "" })
			})
		}
	}

	load := impatient(f.Client, farm.VIP4)
	scenario.IPBatch(d, del)
	time.Sleep(3 * time.Second) // the health checks fail meanwhile
	scenario.IPBatch(d, add)
	time.Sleep(time.Second)
	scenario.NoneFailed(t, load.Stop())

	scenario.IPBatch(d, "route del default")
	f.Await("status says what is lost", func(s status.Status) bool { return addressError(s, "lost its IPv4 default") })
	scenario.IPBatch(d, "link del eth0")
	f.Await("status says what is lost", func(s status.Status) bool { return addressError(s, "no interface eth0") })
	d.Attach("lan", "eth0")
	f.Await("the VIPs come first", func(s status.Status) bool { return addressError(s, "lost its own address") })
	scenario.IPBatch(d, add)
	awaitSource(t, d, "192.168.0.103", "192.168.0.101", scenario.Outside4)
	lab.Eventually(t, "clients are served", func() bool {
		body, _ := f.Client.Get("http://"+farm.VIP4+"/", 300*time.Millisecond)
		return body != ""
	})
}

// TestDHCPRestart restarts the real dhclient on the active director, and then the real systemd-networkd on the other.
func TestDHCPRestart(t *testing.T) {
	c := farm.NewCluster(t, 2)
	one, two := c.Directors[0], c.Directors[1]
	withOutside(c.Network)
	scenario.DHCPServer(c.Network, one.Host.MAC().String()+",192.168.0.111", two.Host.MAC().String()+",192.168.0.112")
	networkd := func() *lab.Proc { return two.Host.Start("/lib/systemd/systemd-networkd") }
	leased := func(l *farm.Director, own string) {
		t.Helper()
		lab.Eventually(t, l.Name+" has its lease", func() bool { return scenario.SourceFor(l.Host, scenario.Outside4) == own })
		awaitSource(t, l.Host, own, "192.168.0.101")
	}
	one.Host.Own("/etc")
	two.Host.Private("/run/systemd", "/sys") // without /sys, networkd doesn't wait for udev
	if err := two.Host.Do(func() error {
		if err := os.Mkdir("/run/systemd/network", 0o755); err != nil {
			return err
		}
		return os.WriteFile("/run/systemd/network/eth0.network", []byte("[Match]\nName=eth0\n[Network]\nDHCP=ipv4\n"), 0o644)
	}); err != nil {
		t.Fatal(err)
	}
	two.Host.Run("mount", "-o", "remount,ro", "/sys")
	for _, l := range c.Directors {
		scenario.IPBatch(l.Host, "addr flush dev eth0 scope global")
	}
	client, manager := scenario.DHClient(one), networkd()
	t.Cleanup(func() { t.Logf("%s%s", client.Output(), manager.Output()) })
	leased(one, "192.168.0.111")
	leased(two, "192.168.0.112")
	c.StartWith(func(i int) string { return c.File(i, "") + scenario.PrefixedVIPs })

	load := impatient(c.Client, farm.VIP4)
	time.Sleep(time.Second)
	client.Kill()
	if err := scenario.DHClient(one, "-r").Wait(10 * time.Second); err != nil {
		t.Fatal(err)
	}
	client = scenario.DHClient(one)
	leased(one, "192.168.0.111")
	time.Sleep(3 * time.Second)
	briefOutage(t, "dhclient", load, time.Second)

	two.Try("failover", "--to", two.Name) // it may be active already
	c.AwaitHolder(two.Name)
	load = impatient(c.Client, farm.VIP4)
	time.Sleep(time.Second)
	manager.Signal(os.Interrupt)
	if err := manager.Wait(10 * time.Second); err != nil {
		t.Fatal(err)
	}
	manager = networkd()
	time.Sleep(3 * time.Second)
	leased(two, "192.168.0.112")
	briefOutage(t, "systemd-networkd", load, time.Second)
}
