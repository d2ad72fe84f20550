package forwarding

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	withRetry = "retry = true\n"
	unchecked = "check = { type = \"on\" }\n" // only the repeated SYN can help a client
)

// retryFile has a virtual service with nat for each VIP, with two real servers and more keys.
func retryFile(keys string) string {
	const virtual = "[[virtual]]\naddress = %q\nforward = \"nat\"\nscheduler = \"rr\"\nreal = [%q, %q]\n%s"
	return fmt.Sprintf(virtual, scenario.Target(farm.VIP4, 80), "192.168.0.101", "192.168.0.102", keys) +
		fmt.Sprintf(virtual, scenario.Target(farm.VIP6, 80), "fd00::101", "fd00::102", keys)
}

// newRetryFarm has one segment. The program of the first real server is down.
func newRetryFarm(t *testing.T) *farm.Farm {
	f := farm.New(t, 2)
	f.RouteForNAT()
	f.StartWebs()[0].Close()
	return f
}

// wantRefused sends two requests to each VIP, so that each real server gets one. Those that are not refused must be served.
func wantRefused(t *testing.T, when string, client *lab.Host, want int) {
	t.Helper()
	for _, vip := range []string{farm.VIP4, farm.VIP6} {
		refused := 0
		for range 2 {
			_, err := client.Get("http://"+scenario.Target(vip, 80)+"/", 2500*time.Millisecond)
			if errors.Is(err, syscall.ECONNREFUSED) {
				refused++
			} else if err != nil {
				t.Errorf("%s: %s: got %v, want an answer or a refusal", when, vip, err)
			}
		}
		if refused != want {
			t.Errorf("%s: %s has refused %d of 2 requests, want %d", when, vip, refused, want)
		}
	}
}

func egressFilters(h *lab.Host, link string) string {
	return h.Run("tc", "filter", "show", "dev", link, "egress")
}

func awaitRetryFilters(t *testing.T, h *lab.Host, link string, want int) {
	t.Helper()
	lab.Within(t, 5*time.Second, fmt.Sprintf("%s has %d filters for retry", link, want), func() bool {
		return strings.Count(h.Run("tc", "filter", "show", "dev", link, "egress", "pref", "7765"), "action drop") == want
	})
}

func wantPlan(f *farm.Farm, text, want string) {
	f.T.Helper()
	f.Write(text)
	if out := f.WantExit(2, "plan", "-c", f.Config()); !strings.Contains(out, want) {
		f.T.Errorf("got the plan %q, want %q", out, want)
	}
}

func TestRetryFollowsFile(t *testing.T) {
	f := newRetryFarm(t)
	f.StartReady(retryFile(unchecked))
	wantRefused(t, "without the key", f.Client, 1)

	wantPlan(f, retryFile(unchecked+withRetry), "The new filters for retry are: 192.168.0.105:80, [fd00::105]:80.")
	f.Reload(retryFile(unchecked + withRetry))
	awaitRetryFilters(t, f.Host, "eth0", 2)
	f.WantExit(0, "plan", "-c", f.Config())
	wantRefused(t, "with the key", f.Client, 0)
	if _, err := f.Client.Dial("tcp", scenario.Target(farm.VIP4, 113), time.Second); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("another port of the VIP: got %v, want a refusal", err)
	}

	f.Reload(retryFile(unchecked) + withRetry) // only for IPv6
	awaitRetryFilters(t, f.Host, "eth0", 1)
	wantPlan(f, retryFile(unchecked), "The new filters for retry are: none.")
	f.Reload(retryFile(unchecked))
	awaitRetryFilters(t, f.Host, "eth0", 0)
	wantRefused(t, "after a reload without the key", f.Client, 1)
}

// TestRetryOutlastsProcess: the filters stay as long as the IPVS table does.
func TestRetryOutlastsProcess(t *testing.T) {
	f := newRetryFarm(t)
	file := retryFile(unchecked + withRetry)
	wantNoQdisc := func(when string) {
		t.Helper()
		if qdiscs := f.Host.Run("tc", "qdisc", "show"); strings.Contains(qdiscs, "clsact") {
			t.Errorf("%s: got %q, want no clsact", when, qdiscs)
		}
	}
	f.StartReady(file)
	f.StopWith(syscall.SIGUSR2, 10*time.Second)
	wantRefused(t, "in a restart", f.Client, 0)
	if log := f.StartReady(file).Output(); strings.Contains(log, "filters for retry changed") {
		t.Errorf("the restart has changed the filters:\n%s", log)
	}

	f.Proc.Signal(syscall.SIGKILL)
	_ = f.Proc.Wait(10 * time.Second)
	f.StartReady(retryFile(unchecked))
	wantRefused(t, "after a kill, and a start without the key", f.Client, 1)

	f.Reload(file)
	f.Stop()
	awaitRetryFilters(t, f.Host, "eth0", 2)
	f.Must("clean", "--state-dir", f.StateDir())
	wantNoQdisc("after ipvsd clean")

	f.DirectorKeys += "clean_stop = true\n"
	f.StartReady(file)
	f.Stop()
	wantNoQdisc("after a clean stop")
}

func TestRetryIsRepaired(t *testing.T) {
	f := newRetryFarm(t)
	sh := func(script string) { f.Host.Run("sh", "-ec", script) }
	sh("tc qdisc add dev eth0 clsact; tc filter add dev eth0 egress pref 9 protocol ip u32 match ip dst 192.0.2.1 action drop")
	foreign := egressFilters(f.Host, "eth0")
	f.StartReady(retryFile(unchecked + withRetry))
	f.Reload(retryFile(unchecked))
	awaitRetryFilters(t, f.Host, "eth0", 0)
	if got := egressFilters(f.Host, "eth0"); got != foreign {
		t.Errorf("the operator's filters: got %q, want %q", got, foreign)
	}

	f.Reload(retryFile(unchecked + withRetry))
	for _, damage := range []string{"tc filter del dev eth0 egress", "tc qdisc del dev eth0 clsact"} {
		awaitRetryFilters(t, f.Host, "eth0", 2)
		sh(damage)
	}
	awaitRetryFilters(t, f.Host, "eth0", 2)
	wantRefused(t, "after a repair", f.Client, 0)

	fails := func(s status.Status) bool {
		return slices.ContainsFunc(s.Notices, func(p status.Problem) bool { return p.Code == "task_failed" && p.About == "retry" })
	}
	sh("ip link add late type veth peer name far; tc qdisc add dev late ingress; ip link set late up")
	f.Await("the status names the interface that can't have the filters", fails)
	sh("tc qdisc del dev late ingress")
	awaitRetryFilters(t, f.Host, "late", 2)
	f.Await("the problem ends", func(s status.Status) bool { return !fails(s) })
}

// TestRetryChecksSeeRefusals: a check that got no reset would wait for its timeout, and a silent server keeps its weight longer.
func TestRetryChecksSeeRefusals(t *testing.T) {
	f := newRetryFarm(t)
	for _, path := range []string{"direct", "vip"} {
		f.StartReady(retryFile(withRetry + fmt.Sprintf("check = { type = \"connect\", path = %q }\n", path)))
		if out, _ := f.Try("probe", scenario.Target(farm.VIP4, 80)); !strings.Contains(out, "connection refused") {
			t.Errorf("path %s: got %q, want a refusal", path, out)
		}
		f.Stop()
	}

	f.Webs[0].Reopen()
	f.StartReady(retryFile(withRetry + "check = { type = \"connect\", interval = \"5m\" }\n"))
	time.Sleep(35 * time.Second) // until the director may make test connections
	f.Webs[0].Close()
	wantRefused(t, "after a crash", f.Client, 0)
	if real := farm.FindReal(f.Status(), scenario.Target(farm.VIP4, 80), f.Node(0, false)); real.Weight != 0 {
		t.Errorf("the passive check has left the weight %d, want 0", real.Weight)
	}
}

// TestRetryWithTwoCards: the clients are behind a bridge and a second card, and the first real server is the director itself.
func TestRetryWithTwoCards(t *testing.T) {
	network := lab.New(t)
	client := network.Host("client", "192.168.0.1/24", "fd00::1/64")
	h := network.Host("director").Attach("inside", "eth1", "10.0.0.1/24", "fd10::1/64")
	h.Run("sh", "-ec", `ip link add br0 up type bridge; ip link set eth0 master br0
		ip address add 192.168.0.103/24 dev br0; ip address add fd00::103/64 dev br0 nodad`)
	server := network.Bare("web").Attach("inside", "eth0", "10.0.0.2/24", "fd10::2/64")
	server.Route("default", "10.0.0.1")
	server.Route("default", "fd10::1")
	server.Web(":80", "web")
	reals := strings.NewReplacer("192.168.0.101", "10.0.0.1", "192.168.0.102", "10.0.0.2", "fd00::101", "fd10::1", "fd00::102", "fd10::2")

	d := farm.NewDirector(t, h)
	d.StartReady(reals.Replace(retryFile(unchecked)))
	time.Sleep(3 * time.Second) // for the link-local addresses
	wantRefused(t, "without the key", client, 1)
	d.Reload(reals.Replace(retryFile(unchecked + withRetry)))
	awaitRetryFilters(t, h, "br0", 2)
	wantRefused(t, "with the key", client, 0)
}

// TestRetryThroughTunnel: the tunnel to the clients appears after the start. The card sees only its outer headers.
func TestRetryThroughTunnel(t *testing.T) {
	f := newRetryFarm(t)
	f.StartReady(retryFile(unchecked + withRetry))
	const tunnel = "ip -6 tunnel add clients mode any local $0 remote $1 encaplimit none; ip link set clients up; "
	f.Client.AddAddr("eth0", "fd00::2/64")
	f.Host.Run("sh", "-ec", tunnel+"ip route add 192.168.0.1 dev clients; ip route add fd00::1 dev clients", "fd00::103", "fd00::2")
	f.Client.Run("sh", "-ec", tunnel+"ip route add $2 dev clients src 192.168.0.1; ip route add $3 dev clients src fd00::1",
		"fd00::2", "fd00::103", farm.VIP4, farm.VIP6)
	awaitRetryFilters(t, f.Host, "clients", 2)
	wantRefused(t, "through the tunnel", f.Client, 0)
}

// TestRetryAfterFailover: the directors also have the filters of the handover, and the second has those of a real server.
func TestRetryAfterFailover(t *testing.T) {
	c := farm.ClusterOf(newRetryFarm(t), 2)
	second := c.Directors[1].Host
	farm.IsolateRecord(second)
	scenario.RunRealserver(second, "setup", "--vip", "192.168.0.200", "--retry", "443")
	for _, h := range c.Nodes {
		h.Run("ip", "route", "replace", "192.168.0.1/32", "via", farm.VIP4, "table", "100")
		h.Run("ip", "-6", "route", "replace", "fd00::1/128", "via", farm.VIP6, "dev", "eth0", "table", "100")
	}
	c.StartServices(retryFile(unchecked + withRetry))
	wantRefused(t, "before the failover", c.Client, 0)
	c.Directors[0].Must("failover")
	c.AwaitHolder("loadb2")
	wantRefused(t, "after a planned failover", c.Client, 0)

	if filters := egressFilters(second, "eth0"); !strings.Contains(filters, "pref 7764") {
		t.Errorf("got %q, want the filter of the real server, too", filters)
	}
	scenario.RunRealserver(second, "teardown")
	wantRefused(t, "after the teardown of the real server", c.Client, 0)

	c.Directors[1].PowerOff()
	lab.Eventually(t, "the first director has both VIPs", func() bool {
		return c.Directors[0].Holds(farm.VIP4) && c.Directors[0].Holds(farm.VIP6)
	})
	time.Sleep(time.Second) // for the announcements
	wantRefused(t, "after a crash", c.Client, 0)
}
