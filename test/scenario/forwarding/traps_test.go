package forwarding

import (
	"fmt"
	"net/http"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// distantClient adds a client behind the farm's client, which becomes a router.
func distantClient(f *farm.Farm) *lab.Host {
	f.Client.Attach("outside", "eth1", "203.0.113.1/24", "fd00:2::1/64")
	f.Client.SetSysctl("net.ipv4.ip_forward", "1")
	f.Client.SetSysctl("net.ipv6.conf.all.forwarding", "1")
	h := f.Net.Bare("distant").Attach("outside", "eth0", "203.0.113.9/24", "fd00:2::9/64")
	h.Route("default", "203.0.113.1")
	h.Route("default", "fd00:2::1")
	f.Host.Route("default", "192.168.0.1")
	f.Host.Route("default", "fd00::1")
	return h
}

func serveLargePage(h *lab.Host) {
	h.Web(":80", h.Name).Page("/", http.StatusOK, strings.Repeat("x", 100_000))
}

// TestNATInOneNetwork: the director sends no redirects to real servers that share a network with the clients' router.
// Its other interfaces keep sending them.
func TestNATInOneNetwork(t *testing.T) {
	f := farm.New(t, 1)
	client, server := distantClient(f), f.Nodes[0]
	f.Host.Attach("inside", "eth1", "10.0.0.1/24")
	server.Route("default", "192.168.0.103")
	server.Delay(time.Millisecond) // otherwise the redirect arrives while the server's socket is locked
	client.Delay(20 * time.Millisecond)
	serveLargePage(server)
	f.StartReady(scenario.WebBy("nat", "192.168.0.101", "") +
		"[[virtual]]\naddress = \"192.168.0.105:81\"\nforward = \"nat\"\nreal = [\"10.0.0.11\"]\n")
	f.AwaitState("web", "192.168.0.101:80", status.StateUp)

	load := client.Load("http://192.168.0.105/", lab.Every(200*time.Millisecond))
	time.Sleep(4 * time.Second)
	scenario.NoneFailed(t, load.Stop())
	if got := f.Host.Sysctl("net.ipv4.conf.eth1.send_redirects"); got != "1" {
		t.Errorf("send_redirects of the inner network is %s", got)
	}
}

// TestSmallMTUBehindFirewall: both the printed rules and the doctor's let a router's ICMP reach a real server with dr.
func TestSmallMTUBehindFirewall(t *testing.T) {
	f := farm.New(t, 1)
	client, server := distantClient(f), f.Nodes[0]
	f.Client.Run("sh", "-ec", "ip route add 203.0.113.9 dev eth1 mtu 1400; ip route add fd00:2::9 dev eth1 mtu lock 1400")
	f.SetUpNodes("dr", farm.VIP4, farm.VIP6)
	server.Route("default", "192.168.0.1")
	server.Route("default", "fd00::1")
	serveLargePage(server)
	f.StartReady(scenario.WebByDR + "[[virtual]]\naddress = \"[fd00::105]:80\"\nreal = [\"fd00::101\"]\n")
	f.Await("the servers are up", func(status.Status) bool { return scenario.AllServe(f) })

	closeFirewall := func() {
		server.Run("sh", "-ec", "ip route flush cache; ip -6 route flush cache")
		f.Host.Run("sh", "-ec", `for t in iptables ip6tables; do
			$t -F; $t -P INPUT DROP
			$t -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
			$t -A INPUT -p tcp --dport 80 -j ACCEPT
		done
		iptables -A INPUT -p icmp --icmp-type echo-request -j ACCEPT
		for type in 135 136; do ip6tables -A INPUT -p ipv6-icmp --icmpv6-type $type -j ACCEPT; done`)
	}
	expect := func(when string, served bool) (cures string) {
		t.Helper()
		for _, vip := range []string{farm.VIP4, farm.VIP6} {
			if _, err := client.Get("http://"+scenario.Target(vip, 80), 2*time.Second); (err == nil) != served {
				t.Errorf("%s: a download from %s: %v", when, vip, err)
			}
		}
		for _, x := range scenario.ExamineDirector(f.Director).Findings {
			if strings.HasPrefix(x.Check, "firewall") {
				cures += x.Cure + "\n"
			}
		}
		if (cures == "") != served {
			t.Errorf("%s: the doctor's cures are %q", when, cures)
		}
		return cures
	}
	closeFirewall()
	f.Host.Run("sh", "-ec", expect("only pings pass", false))
	expect("with the doctor's rules", true)
	closeFirewall()
	f.Host.Run("sh", "-ec", f.Host.Run(farm.Binary(), "firewall", "--format", "iptables", "-c", f.Config()))
	expect("with the printed rules", true)
}

// TestManyNeighbors has more real servers in the director's subnet than the neighbor table holds by default. This director
// runs outside of the lab's hosts, because only the first network namespace has the table's limits.
func TestManyNeighbors(t *testing.T) {
	const count = 1100
	sh := func(script string, args ...any) string {
		t.Helper()
		out, err := exec.Command("sh", "-ec", fmt.Sprintf(script, args...)).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
		return strings.Join(strings.Fields(string(out)), " ")
	}
	servers := lab.New(t).Bare("servers")
	sh("ip link add card up type veth peer name eth0 netns %d; ip address add 10.16.0.1/16 dev card", servers.Start("sleep", "1000").PID())
	servers.Run("sh", "-ec", "ip link set eth0 up; ip address add 10.16.0.2/16 dev eth0; ip route add local 10.16.8.0/21 dev lo")
	var list []string
	for addr := netip.MustParseAddr("10.16.8.1"); len(list) < count; addr = addr.Next() {
		list = append(list, fmt.Sprintf("%q", addr))
	}
	d := farm.NewDirector(t, servers)
	d.Write("[[virtual]]\naddress = \"10.16.0.100:80\"\ncheck = { type = \"ping\" }\nreal = [" + strings.Join(list, ", ") + "]\n")
	sh("sysctl -w net.ipv4.neigh.default.gc_thresh2=3000")

	argv := d.Argv("director", "-c", d.Config())
	director := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	if err := director.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = director.Wait() }) // it is killed
	lab.Eventually(t, "all real servers are up", func() bool {
		time.Sleep(5 * time.Second)
		s := farm.StatusAt(t, d.Socket())
		notUp := func(r status.Real) bool { return r.State != status.StateUp }
		return len(s.Virtuals) > 0 && !slices.ContainsFunc(s.Virtuals[0].Reals, notUp)
	})
	const want = "3000 4096 1024" // a higher limit stays, and so does the table of IPv6
	if got := sh("cd /proc/sys/net; cat ipv4/neigh/default/gc_thresh[23] ipv6/neigh/default/gc_thresh3"); got != want {
		t.Errorf("the limits are %s, want %s", got, want)
	}
}
