package migration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// leftVIP is a form in which old programs add the two VIPs, and what the file says about them.
type leftVIP struct{ name, v4, v6, file string }

var leftVIPs = []leftVIP{
	{"single addresses", "/32", "/128", ""},
	{"secondary with a label", "/24 label eth0:0", "/64", `
[[vip]]
address = "192.168.0.105/24"
[[vip]]
address = "fd00::105/64"
`},
	{"other prefixes than in the file", "/24", "/64", ""},
}

const echoServices = `
[[virtual]]
address = "192.168.0.105:7"
[[virtual.real]]
address = "192.168.0.101"
[[virtual]]
address = "[fd00::105]:7"
[[virtual.real]]
address = "fd00::101"
`

// serveByHand leaves on a host what a killed old program leaves: the VIPs and the table.
func serveByHand(h *lab.Host, v4, v6 string) {
	h.Run("sh", "-efc", fmt.Sprintf(`ip addr add 192.168.0.105%s dev eth0; ip addr add fd00::105%s dev eth0 nodad preferred_lft 0
		add() { ipvsadm -A -t $1 -s wlc; ipvsadm -a -t $1 -r $2 -g; }
		add 192.168.0.105:80 192.168.0.101; add 192.168.0.105:7 192.168.0.101; add [fd00::105]:7 [fd00::101]:7`, v4, v6))
}

// watchClients starts requests and two connections. The result checks that they have lost nothing.
func watchClients(t *testing.T, client *lab.Host) (check func()) {
	load := client.Load("http://" + farm.VIP4 + "/")
	holds := []*lab.Hold{client.Hold("tcp", farm.VIP4+":7"), client.Hold("tcp", "["+farm.VIP6+"]:7")}
	return func() {
		t.Helper()
		time.Sleep(time.Second)
		if r := load.Stop(); len(r.Failed) > 0 || r.Slowest >= time.Second {
			t.Errorf("requests failed or took a second: %v", r)
		}
		for _, h := range holds {
			if r := h.Stop(); r.Broken != nil || r.Silence >= time.Second {
				t.Errorf("a connection broke or stalled: %v", r)
			}
		}
	}
}

func adoptVIPs(d *farm.Director, want int, text string, flags ...string) string {
	d.T.Helper()
	out, got := farm.TryOn(d.T, d.Host, append([]string{"adopt", "-c", d.Config()}, flags...)...)
	if got != want || !strings.Contains(out, text) {
		d.T.Errorf("ipvsd adopt %v: exit status %d, want %d and %q:\n%s", flags, got, want, text, out)
	}
	return out
}

func markedVIPs(h *lab.Host) int { return strings.Count(h.Run("ip", "addr"), "metric 7760240") }

func namesAdopt(d *farm.Director) bool {
	out, _ := d.Try("status")
	return strings.Contains(out, "ipvsd adopt")
}

// TestAdoptedVIPOutlivesItsScript follows the advice of the status, and then retires the script that added the VIP.
func TestAdoptedVIPOutlivesItsScript(t *testing.T) {
	d, _ := farm.NewDR(t, 1)
	d.Host.AddAddr("eth0", farm.VIP4+"/32")
	d.StartReady(farm.WebFile("", farm.Real1))
	scenario.Says(t, d.WantExit(0, "status"), "ipvsd adopt")

	adoptVIPs(d.Director, 0, "marked "+farm.VIP4)
	lab.Eventually(t, "the status drops its advice", func() bool { return !namesAdopt(d.Director) })
	d.Host.DelAddr("eth0", farm.VIP4+"/32")
	lab.Within(t, time.Second, "the VIP is back", d.HoldsVIP)
	load := d.Client.Load("http://" + farm.VIP4 + "/")
	time.Sleep(time.Second)
	scenario.NoneFailed(t, load.Stop())
}

func TestAdoptWithTraffic(t *testing.T) {
	for i, kind := range []string{"single", "cluster", "cluster by subnet"} {
		for j, when := range []string{"before the start", "beside ipvsd"} {
			left := leftVIPs[(i+j+1)%len(leftVIPs)] // each form before the start and beside ipvsd
			t.Run(left.name+", "+kind+", "+when, func(t *testing.T) { adoptWithTraffic(t, left, kind, when) })
		}
	}
}

func adoptWithTraffic(t *testing.T, left leftVIP, kind, when string) {
	c := farm.NewCluster(t, 2)
	c.SetUpNodes("dr", farm.VIP4, farm.VIP6)
	one, two := c.Directors[0], c.Directors[1]
	file := func(i int) string {
		head := c.Head(i, farm.Witnessed)
		if kind == "single" {
			head = ""
		} else if kind == "cluster by subnet" {
			head = strings.Replace(head, `interface = "eth0"`, "", 1)
		}
		return head + left.file + farm.WebFile("", farm.Real1) + strings.ReplaceAll(echoServices, "[[virtual.real]]", tcpCheck)
	}
	serveByHand(one.Host, left.v4, left.v6)
	own := func() string { return one.Host.Run("ip", "-6", "route", "show", "fd00::/64") }
	check := watchClients(t, c.Client)
	one.Write(file(0))
	if when == "beside ipvsd" {
		one.Launch()
		time.Sleep(6 * time.Second)
		if got := markedVIPs(one.Host); got != 0 {
			t.Errorf("the daemon has marked %d VIPs by itself", got)
		}
		if !namesAdopt(one) {
			t.Error("the status doesn't name ipvsd adopt")
		}
	}
	adoptVIPs(one, 0, "marked 192.168.0.105/")
	adoptVIPs(one, 0, "nothing changed")
	if route := own(); !strings.Contains(route, "metric 256") || strings.Contains(route, "7760240") {
		t.Errorf("the route to the own IPv6 subnet has changed: %s", route)
	}
	if !one.Running() {
		one.Launch()
	}
	lab.Within(t, 20*time.Second, "the director has both VIPs as its own", func() bool {
		list := one.Status().Addresses
		return len(list) == 2 && list[0].State == "added" && list[1].State == "added"
	})
	if namesAdopt(one) {
		t.Error("the status still names ipvsd adopt")
	}
	if kind != "single" {
		two.Start(file(1))
		lab.Eventually(t, "the standby has all connections", two.HasAllConnections)
		c.AwaitHolder(one.Name)
		one.Must("failover")
		c.AwaitHolder(two.Name)
	}
	check()
	one.Stop()
	if one.HoldsVIP() || one.Holds(farm.VIP6) {
		t.Errorf("a VIP has stayed:\n%s", one.Host.Run("ip", "addr"))
	}
}

const tcpCheck = "[virtual.check]\ntype = \"connect\"\n[[virtual.real]]"

// A standby drops the VIP that it adopts, and the clients that it had attracted return to the active director.
func TestAdoptOnStandby(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	active, standby := c.Directors[0], c.Directors[1]
	time.Sleep(10 * time.Second) // for the last gratuitous ARP
	adoptVIPs(active, 0, "nothing changed")
	adoptVIPs(standby, 0, "nothing changed")
	standby.Host.AddAddr("lo", farm.VIP4+"/32")
	if time.Sleep(time.Second); namesAdopt(standby) {
		t.Error("the status names ipvsd adopt for a VIP on lo")
	}
	standby.Host.DelAddr("lo", farm.VIP4+"/32")
	standby.Host.AddAddr("eth0", farm.VIP4+"/32")
	lab.Within(t, 2*time.Second, "the status names ipvsd adopt", func() bool { return namesAdopt(standby) })
	c.Client.Run("ip", "neigh", "replace", farm.VIP4, "dev", "eth0", "lladdr", standby.Host.MAC("eth0").String(), "nud", "reachable")
	adoptVIPs(standby, 0, "marked")
	lab.Within(t, 2*time.Second, "only the active director has the VIP", func() bool { return active.HoldsVIP() && !standby.HoldsVIP() })
	lab.Within(t, 2*time.Second, "the client uses the active director", func() bool {
		return strings.Contains(c.Client.Run("ip", "neigh", "show", farm.VIP4), active.Host.MAC("eth0").String())
	})
}

func TestAdoptRefuses(t *testing.T) {
	c := farm.NewCluster(t, 2)
	d := c.Directors[0]
	d.Host.AddAddr("eth0", farm.VIP4+"/32")
	d.Host.Run("sh", "-ec", `ip link add eth1 type veth peer name eth2; ip link set eth1 up; ip addr add 10.1.0.1/24 dev eth1
		ip addr add 192.168.0.107/32 dev lo; ip addr add 192.168.0.108 peer 10.2.0.1 dev eth0`)
	before := d.Host.Run("ip", "-4", "-o", "addr")
	vip := func(addr string) string { return fmt.Sprintf("[[vip]]\naddress = %q\ninterface = \"eth0\"\n", addr) }
	single, cluster := farm.WebFile("", farm.Real1), c.File(0, "")
	refuses := func(text string, flags ...string) {
		t.Helper()
		adoptVIPs(d, 1, text, flags...)
		adoptVIPs(d, 1, text, append(flags, "--dry-run")...)
	}
	accepts := func(flags ...string) string {
		t.Helper()
		return adoptVIPs(d, 0, "would mark 192.168.0.105/32 on eth0", append(flags, "--dry-run")...)
	}

	d.Write(cluster)
	programs := map[string]string{"keepalived": "keepalived", "heartbeat": "heartbeat", "pacemakerd": "Pacemaker", "ldirectord": "ldirectord"}
	for name, said := range programs {
		elsewhere, here := scenario.StartNamed(t, c.Directors[1].Host, name), scenario.StartNamed(t, d.Host, name)
		here.Signal(syscall.SIGSTOP)
		refuses("still runs: " + said)
		here.Kill()
		accepts()
		elsewhere.Kill()
	}
	zombie := filepath.Join(t.TempDir(), "keepalived")
	farm.WriteFile(t, zombie, "#!/bin/sh\nsleep 0.2\n", 0o755)
	d.Host.Start("sh", "-c", zombie+" & exec sleep 1000")
	lab.Eventually(t, "there is a zombie", func() bool {
		files, _ := filepath.Glob("/proc/[0-9]*/stat")
		return slices.ContainsFunc(files, func(name string) bool {
			stat, _ := os.ReadFile(name)
			return strings.Contains(string(stat), "(keepalived) Z")
		})
	})
	accepts()

	for _, lacking := range []string{"192.168.0.106", "192.168.0.107"} { // the second is on lo
		d.Write(cluster + vip(lacking))
		refuses("only a part of the group default, and lacks [" + lacking)
		d.Write(cluster + vip(lacking) + fmt.Sprintf("[[group]]\nname = \"other\"\nvips = [%q]\n", lacking))
		accepts()
		d.Write(single + vip(lacking)) // the director adds it
		if out := accepts(); strings.Contains(out, lacking) {
			t.Errorf("it would mark %s:\n%s", lacking, out)
		}
	}
	d.Write(single + vip("192.168.0.111") + vip("192.168.0.108"))
	refuses("--only-vips eth0", "--only-vips", "eth1")
	d.Write(single + vip("192.168.0.108"))
	refuses("has a peer")
	d.Write(single + vip("10.1.0.1/24"))
	refuses("add --only-vips eth1")
	accepts("--only-vips", "eth1")
	d.Write(cluster + vip("192.168.0.111"))
	refuses("192.168.0.111", "--only-vips", "eth0")
	d.DirectorKeys = "manage_addresses = false\n"
	d.Write(single)
	refuses("manage_addresses")
	if after := d.Host.Run("ip", "-4", "-o", "addr"); after != before {
		t.Errorf("the addresses have changed from\n%s\nto\n%s", before, after)
	}
}

func TestAdoptChecks(t *testing.T) {
	c := farm.NewCluster(t, 2)
	d := c.Directors[0]
	check := func(step string, want int, text string) {
		t.Helper()
		adoptVIPs(d, want, text, "--check", step)
	}
	d.Write(farm.WebFile("", farm.Real1))
	check("stop", 1, "no [cluster]")
	d.Write(c.File(0, ""))
	scenario.StartNamed(t, d.Host, "keepalived")
	check("other", 1, "must be kill, stop, start or release")
	check("stop", 0, "")
	check("release", 1, "has no VIP")

	d.Host.AddAddr("eth0", farm.VIP4+"/32")
	check("stop", 1, "has the VIP "+farm.VIP4)
	check("kill", 0, "must end before the adoption: keepalived")
	check("release", 0, farm.VIP4+"/32 dev eth0\n")
	if got := markedVIPs(d.Host); got != 0 {
		t.Errorf("%d VIPs are marked, want none", got)
	}
}

func TestAdoptBesideDropIn(t *testing.T) {
	f := newLdFarm(t)
	f.put(defaultCF, cfHead+cfWeb)
	f.want(0, "ldirectord start")
	f.AwaitTable(cfWeb1)
	f.Write(farm.WebFile("", farm.Real1))
	adoptVIPs(f.Director, 1, "still runs: ipvsd as ldirectord")
	pid := f.pid("ldirectord")
	f.kill(pid, syscall.SIGKILL)
	lab.Eventually(t, "it has ended", func() bool { return hasEnded(pid) })
	time.Sleep(100 * time.Millisecond)
	adoptVIPs(f.Director, 0, "marked 192.168.0.105/32 on eth0")
}

func TestAdoptWarnsOfTheNextBoot(t *testing.T) {
	f := farm.New(t, 1)
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	f.Host.Own("/etc", "/usr/sbin")
	f.Write(farm.WebFile("", farm.Real1))
	configure := func(addr string) {
		f.Host.Run("sh", "-ec", `mkdir -p /etc/network /etc/systemd/system/multi-user.target.wants; cd /etc; touch /usr/sbin/ifup
			ln -sf /dev/zero systemd/system/multi-user.target.wants/networking.service
			printf 'auto eth0:0\niface eth0:0 inet static\n  address %s/24\n' $0 >network/interfaces`, addr)
	}
	configure("192.168.0.106")
	if out := adoptVIPs(f.Director, 0, "would mark", "--dry-run"); strings.Contains(out, "warning") {
		t.Errorf("a warning about another address:\n%s", out)
	}
	configure(farm.VIP4)
	adoptVIPs(f.Director, 0, "warning: /etc/network/interfaces adds 192.168.0.105 at the next boot")
	if got := markedVIPs(f.Host); got != 1 {
		t.Errorf("%d VIPs are marked, want 1", got)
	}
}

// A card with nothing but VIPs has its routes from them, as the gateway of real servers with NAT may.
func TestAdoptKeepsSubnetRoutes(t *testing.T) {
	c := farm.NewCluster(t, 1)
	d, vips := c.Directors[0], []string{"10.1.0.1/24", "10.1.0.2/24", "fd01::1/64", "fd01::2/64"}
	c.Net.Bridge("inside")
	d.Host.Attach("inside", "eth1", vips...)
	c.Nodes[0].Attach("inside", "eth1", "10.1.0.11/24", "fd01::11/64")
	file := c.Head(0, "")
	for _, a := range vips {
		file += fmt.Sprintf("[[vip]]\naddress = %q\ninterface = \"eth1\"\n", a)
	}
	reaches := func(when string) {
		for _, server := range []string{"10.1.0.11:7", "[fd01::11]:7"} {
			conn, err := d.Host.Dial("tcp", server, time.Second)
			if err != nil {
				t.Fatalf("%s: %v", when, err)
			}
			conn.Close()
		}
	}
	d.Write(file)
	adoptVIPs(d, 0, "marked fd01::2/64 on eth1", "--only-vips", "eth1")
	reaches("after the adoption")
	d.LaunchReady()
	time.Sleep(5 * time.Second)
	reaches("after the start")
	if d.Stop(); markedVIPs(d.Host) != 0 {
		t.Error("a VIP has stayed after the stop")
	}
}
