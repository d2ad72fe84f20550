package addresses

import (
	"fmt"
	"net/netip"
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

// sharedFile is the file of director i: edgeVIP is on all directors, and farm.VIP4, as in
// the other scenarios, on one.
func sharedFile(c *farm.Cluster, i int) string {
	file := strings.Replace(c.File(i, ""), `address = "192.168.0.105:80"`, `address = "`+scenario.EdgeVIP+`:80"`, 1)
	file = strings.ReplaceAll(file, `scheduler = "rr"`, "scheduler = \"mh\"\nscheduler_flags = [\"mh-port\", \"mh-fallback\"]\nquiescent = true")
	return file + `
[[virtual]]
name = "edge-echo"
address = "` + scenario.EdgeVIP + `:7"
scheduler = "mh"
scheduler_flags = ["mh-port", "mh-fallback"]
quiescent = true
[virtual.check]
type = "connect"
[[virtual.real]]
` + farm.Real1 + "\n[[virtual.real]]\n" + farm.Real2 + `

[[vip]]
address = "` + scenario.EdgeVIP6 + `"

[[group]]
name = "edge"
vips = ["` + scenario.EdgeVIP + `", "` + scenario.EdgeVIP6 + `"]
holders = "all"
`
}

// edgeHolders returns the directors whose kernel has both addresses of the group.
func edgeHolders(c *farm.Cluster) string {
	var out []string
	for _, l := range c.Directors {
		on := l.Host.Addrs("lo")
		v4, v6 := slices.Contains(on, netip.MustParsePrefix(scenario.EdgeVIP+"/32")), slices.Contains(on, netip.MustParsePrefix(scenario.EdgeVIP6+"/128"))
		if v4 && v6 {
			out = append(out, l.Name)
		} else if v4 || v6 {
			out = append(out, l.Name+" (one address)")
		}
	}
	return strings.Join(out, " ")
}

func awaitEdge(c *farm.Cluster, limit time.Duration, why, holders string) {
	c.T.Helper()
	lab.Within(c.T, limit, why+": "+holders+" have the address", func() bool { return edgeHolders(c) == holders })
}

// TestSharedAddresses has three directors with the same address, as routers use
// them. The client's route stands for the routers': it changes seconds after a
// director has removed the address, and no request fails.
func TestSharedAddresses(t *testing.T) {
	c := farm.NewCluster(t, 3)
	c.SetUpNodes("dr", farm.VIP4, scenario.EdgeVIP)
	one, two, three := c.Directors[0], c.Directors[1], c.Directors[2]
	for i, l := range c.Directors {
		l.Start(sharedFile(c, i))
	}
	awaitEdge(c, 15*time.Second, "start", "loadb1 loadb2 loadb3")
	for _, l := range c.Directors {
		scenario.RouteEdge(c, l)
		edgeAnswers(c, l)
	}

	// A routing daemon announces what changes here, so renewing the addresses must not
	// change a route, and FRR ignores addresses with noprefixroute.
	if changes, _ := one.Host.Try("timeout", "7", "ip", "monitor", "route"); strings.Contains(changes, scenario.EdgeVIP) || strings.Contains(changes, scenario.EdgeVIP6) {
		t.Errorf("the routes change without a reason:\n%s", changes)
	}
	if addrs := one.Host.Run("ip", "addr", "show", "dev", "lo"); strings.Contains(addrs, "noprefixroute") {
		t.Errorf("on lo:\n%s", addrs)
	}

	// Maintenance.
	scenario.RouteEdge(c, one)
	load := c.Client.Load("http://" + scenario.EdgeVIP + "/")
	time.Sleep(500 * time.Millisecond)
	t.Logf("withdraw:\n%s", two.WantExit(0, "withdraw", "loadb1", "--reason", "new kernel"))
	if got := edgeHolders(c); got != "loadb2 loadb3" {
		t.Errorf("after withdraw, %s have the address", got)
	}
	time.Sleep(2 * time.Second)
	scenario.RouteEdge(c, two)
	time.Sleep(500 * time.Millisecond)
	scenario.NoneFailed(t, load.Stop())
	scenario.Says(t, three.WantExit(0, "status"), "withdrawn by root on loadb2: new kernel", "loadb2, loadb3")
	scenario.Says(t, one.WantExit(0, "explain", "failover", "-c", one.Config()), "loadb2, loadb3 have the VIPs of group edge", "loadb1 is standby for it", "withdrawn by root on loadb2: new kernel")
	one.Stop()
	one.Start(sharedFile(c, 0))
	lab.Eventually(t, "loadb1 is ready", func() bool { return one.Status().Ready })
	time.Sleep(3 * time.Second)
	if got := edgeHolders(c); got != "loadb2 loadb3" {
		t.Errorf("after a restart of the withdrawn director, %s have the address", got)
	}
	two.WantExit(0, "withdraw")
	out, code := three.Try("withdraw")
	t.Logf("withdraw the last:\n%s", out)
	if code == 0 || edgeHolders(c) != "loadb3" {
		t.Errorf("withdraw the last director: exit %d", code)
	}
	t.Logf("withdraw --last:\n%s", three.WantExit(0, "withdraw", "--last"))
	awaitEdge(c, 200*time.Millisecond, "withdraw --last", "")
	for _, l := range c.Directors {
		t.Logf("announce:\n%s", l.WantExit(0, "announce"))
	}
	awaitEdge(c, 200*time.Millisecond, "announce", "loadb1 loadb2 loadb3")
	out, code = one.Try("failover", "--group", "edge")
	if code == 0 || !strings.Contains(out, "ipvsd withdraw") {
		t.Errorf("failover of the group: exit %d\n%s", code, out)
	}
	t.Logf("failover:\n%s", out)
	one.WantExit(0, "failover", "--to", "loadb2", "--group", "default")

	// Stop, restart and kill the process.
	scenario.RouteEdge(c, one)
	load = c.Client.Load("http://" + scenario.EdgeVIP + "/")
	time.Sleep(500 * time.Millisecond)
	one.Proc.Signal(syscall.SIGTERM)
	awaitEdge(c, 500*time.Millisecond, "stop", "loadb2 loadb3")
	time.Sleep(3 * time.Second)
	scenario.RouteEdge(c, two)
	if err := one.Proc.Wait(5 * time.Second); err != nil {
		t.Errorf("stop: %v", err)
	}
	two.Proc.Signal(syscall.SIGUSR2)
	if err := two.Proc.Wait(5 * time.Second); err != nil {
		t.Errorf("restart: %v", err)
	}
	two.Start(sharedFile(c, 1))
	for range 50 {
		if got := edgeHolders(c); got != "loadb2 loadb3" {
			t.Fatalf("during a restart, %q have the address", got)
		}
		time.Sleep(100 * time.Millisecond)
	}
	scenario.NoneFailed(t, load.Stop())
	one.Start(sharedFile(c, 0))
	awaitEdge(c, 10*time.Second, "start again", "loadb1 loadb2 loadb3")
	three.Proc.Kill()
	awaitEdge(c, 12*time.Second, "kill", "loadb1 loadb2")
	three.Start(sharedFile(c, 2))
	awaitEdge(c, 10*time.Second, "start after the kill", "loadb1 loadb2 loadb3")

	// The real servers can't be reached from one director, then from none.
	cut := func(l *farm.Director, action string) {
		for _, port := range []string{"80", "7"} {
			l.Host.Run("iptables", action, "OUTPUT", "-p", "tcp", "--dport", port, "-d", "192.168.0.96/28", "-j", "DROP")
		}
	}
	cut(two, "-I")
	awaitEdge(c, 15*time.Second, "no real server for loadb2", "loadb1 loadb3")
	cut(one, "-I")
	cut(three, "-I")
	lab.Eventually(t, "all are down for loadb1", func() bool { return farm.FindReal(one.Status(), "web", "192.168.0.101:80").State == status.StateDown })
	time.Sleep(15 * time.Second)
	if got := edgeHolders(c); got == "" {
		t.Error("no director has the address while all checks fail")
	} else {
		t.Logf("while all checks fail, %s have the address", got)
	}
	for _, l := range c.Directors {
		cut(l, "-D")
	}
	awaitEdge(c, time.Minute, "all is well again", "loadb1 loadb2 loadb3")
}

// edgeAnswers checks that the client reaches edgeVIP by its route.
func edgeAnswers(c *farm.Cluster, l *farm.Director) {
	c.T.Helper()
	if _, err := c.Client.Get("http://"+scenario.EdgeVIP+"/", time.Second); err != nil {
		c.T.Errorf("through %s: %v", l.Name, err)
	}
}

// TestSharedDrain drains a real server that has connections through two directors:
// the drain has ended when the last of them has.
func TestSharedDrain(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.SetUpNodes("dr", farm.VIP4, scenario.EdgeVIP)
	for i, l := range c.Directors {
		l.Start(sharedFile(c, i))
	}
	awaitEdge(c, 15*time.Second, "start", "loadb1 loadb2")
	one, two := c.Directors[0], c.Directors[1]

	// With one real server disabled, the other one gets the connections.
	one.WantExit(0, "disable", "192.168.0.102:7", "--virtual", "edge-echo")
	var holds []*lab.Hold
	for i, l := range c.Directors {
		client := c.Net.Host("client-of-"+l.Name, fmt.Sprintf("192.168.0.%d/24", 2+i))
		client.Route(scenario.EdgeVIP+"/32", l.Host.Addr("4").String())
		holds = append(holds, client.Hold("tcp", scenario.EdgeVIP+":7"))
	}
	one.WantExit(0, "enable", "192.168.0.102:7", "--virtual", "edge-echo")
	two.WantExit(0, "drain", "192.168.0.101:7", "--virtual", "edge-echo")

	state := func(l *farm.Director) string { return farm.FindReal(l.Status(), "edge-echo", "192.168.0.101:7").State }
	for i, hold := range holds {
		time.Sleep(10 * time.Second)
		for _, l := range c.Directors {
			if got := state(l); got != status.StateDraining {
				t.Errorf("%s says %s, but a connection is left", l.Name, got)
			}
		}
		if r := hold.Stop(); r.Broken != nil {
			t.Errorf("connection through %s: %v", c.Directors[i].Name, r)
		}
	}
	for _, l := range c.Directors {
		lab.Eventually(t, "the drain has ended for "+l.Name, func() bool { return state(l) == status.StateDrained })
	}
}
