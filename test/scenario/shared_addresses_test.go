package scenario

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// edgeVIP is in no subnet of the lab: clients reach it by a route to a director, as
// a router has it.
const (
	edgeVIP  = "203.0.113.10"
	edgeVIP6 = "2001:db8:ed9e::10"
)

// sharedFile is the file of director i: edgeVIP is on all directors, and vip4, as in
// the other scenarios, on one.
func (c *cluster) sharedFile(i int) string {
	file := strings.Replace(c.file(i, ""), `address = "192.168.0.105:80"`, `address = "`+edgeVIP+`:80"`, 1)
	file = strings.ReplaceAll(file, `scheduler = "rr"`, "scheduler = \"mh\"\nscheduler_flags = [\"mh-port\", \"mh-fallback\"]\nquiescent = true")
	return file + `
[[virtual]]
name = "edge-echo"
address = "` + edgeVIP + `:7"
scheduler = "mh"
scheduler_flags = ["mh-port", "mh-fallback"]
quiescent = true
[virtual.check]
type = "connect"
[[virtual.real]]
` + rs1 + "\n[[virtual.real]]\n" + rs2 + `

[[vip]]
address = "` + edgeVIP6 + `"

[[group]]
name = "edge"
vips = ["` + edgeVIP + `", "` + edgeVIP6 + `"]
holders = "all"
`
}

// edgeHolders returns the directors whose kernel has both addresses of the group.
func (c *cluster) edgeHolders() string {
	var out []string
	for _, l := range c.lbs {
		on := l.host.Addrs("lo")
		v4, v6 := slices.Contains(on, netip.MustParsePrefix(edgeVIP+"/32")), slices.Contains(on, netip.MustParsePrefix(edgeVIP6+"/128"))
		if v4 && v6 {
			out = append(out, l.name)
		} else if v4 || v6 {
			out = append(out, l.name+" (one address)")
		}
	}
	return strings.Join(out, " ")
}

func (c *cluster) awaitEdge(limit time.Duration, why, holders string) {
	c.t.Helper()
	lab.Within(c.t, limit, why+": "+holders+" have the address", func() bool { return c.edgeHolders() == holders })
}

// routeEdge lets the client reach edgeVIP through one director.
func (c *cluster) routeEdge(l *lb) {
	c.t.Helper()
	c.client.Route(edgeVIP+"/32", l.host.Addr("4").String())
}

// TestSharedAddresses has three directors with the same address, as routers use
// them. The client's route stands for the routers': it changes seconds after a
// director has removed the address, and no request fails.
func TestSharedAddresses(t *testing.T) {
	c := newCluster(t, 3)
	c.setup("dr", vip4, edgeVIP)
	one, two, three := c.lbs[0], c.lbs[1], c.lbs[2]
	for i, l := range c.lbs {
		l.start(c.sharedFile(i))
	}
	c.awaitEdge(15*time.Second, "start", "loadb1 loadb2 loadb3")
	for _, l := range c.lbs {
		c.routeEdge(l)
		c.answers(l)
	}

	// A routing daemon announces what changes here, so renewing the addresses must not
	// change a route, and FRR ignores addresses with noprefixroute.
	if changes, _ := one.host.Try("timeout", "7", "ip", "monitor", "route"); strings.Contains(changes, edgeVIP) || strings.Contains(changes, edgeVIP6) {
		t.Errorf("the routes change without a reason:\n%s", changes)
	}
	if addrs := one.host.Run("ip", "addr", "show", "dev", "lo"); strings.Contains(addrs, "noprefixroute") {
		t.Errorf("on lo:\n%s", addrs)
	}

	// Maintenance.
	c.routeEdge(one)
	load := c.client.Load("http://" + edgeVIP + "/")
	time.Sleep(500 * time.Millisecond)
	t.Logf("withdraw:\n%s", two.must("withdraw", "loadb1", "--reason", "new kernel"))
	if got := c.edgeHolders(); got != "loadb2 loadb3" {
		t.Errorf("after withdraw, %s have the address", got)
	}
	time.Sleep(2 * time.Second)
	c.routeEdge(two)
	time.Sleep(500 * time.Millisecond)
	noneFailed(t, load.Stop())
	says(t, three.must("status"), "withdrawn by root on loadb2: new kernel", "loadb2, loadb3")
	says(t, one.must("explain", "failover", "-c", one.config()), "loadb2, loadb3 hold group edge", "loadb1 is standby for it", "withdrawn by root on loadb2: new kernel")
	one.stop()
	one.start(c.sharedFile(0))
	lab.Eventually(t, "loadb1 is ready", func() bool { return one.status().Ready })
	time.Sleep(3 * time.Second)
	if got := c.edgeHolders(); got != "loadb2 loadb3" {
		t.Errorf("after a restart of the withdrawn director, %s have the address", got)
	}
	two.must("withdraw")
	out, code := tryOn(t, three.host, "withdraw", "--socket", three.socket())
	t.Logf("withdraw the last:\n%s", out)
	if code == 0 || c.edgeHolders() != "loadb3" {
		t.Errorf("withdraw the last director: exit %d", code)
	}
	t.Logf("withdraw --last:\n%s", three.must("withdraw", "--last"))
	c.awaitEdge(200*time.Millisecond, "withdraw --last", "")
	for _, l := range c.lbs {
		t.Logf("announce:\n%s", l.must("announce"))
	}
	c.awaitEdge(200*time.Millisecond, "announce", "loadb1 loadb2 loadb3")
	out, code = tryOn(t, one.host, "failover", "--group", "edge", "--socket", one.socket())
	if code == 0 || !strings.Contains(out, "ipvsd withdraw") {
		t.Errorf("failover of the group: exit %d\n%s", code, out)
	}
	t.Logf("failover:\n%s", out)
	one.must("failover", "--to", "loadb2", "--group", "default")

	// Stop, restart and kill the process.
	c.routeEdge(one)
	load = c.client.Load("http://" + edgeVIP + "/")
	time.Sleep(500 * time.Millisecond)
	one.proc.Signal(syscall.SIGTERM)
	c.awaitEdge(500*time.Millisecond, "stop", "loadb2 loadb3")
	time.Sleep(3 * time.Second)
	c.routeEdge(two)
	if err := one.proc.Wait(5 * time.Second); err != nil {
		t.Errorf("stop: %v", err)
	}
	two.proc.Signal(syscall.SIGUSR2)
	if err := two.proc.Wait(5 * time.Second); err != nil {
		t.Errorf("restart: %v", err)
	}
	two.start(c.sharedFile(1))
	for range 50 {
		if got := c.edgeHolders(); got != "loadb2 loadb3" {
			t.Fatalf("during a restart, %q have the address", got)
		}
		time.Sleep(100 * time.Millisecond)
	}
	noneFailed(t, load.Stop())
	one.start(c.sharedFile(0))
	c.awaitEdge(10*time.Second, "start again", "loadb1 loadb2 loadb3")
	three.proc.Kill()
	c.awaitEdge(12*time.Second, "kill", "loadb1 loadb2")
	three.start(c.sharedFile(2))
	c.awaitEdge(10*time.Second, "start after the kill", "loadb1 loadb2 loadb3")

	// The real servers can't be reached from one director, then from none.
	cut := func(l *lb, action string) {
		for _, port := range []string{"80", "7"} {
			l.host.Run("iptables", action, "OUTPUT", "-p", "tcp", "--dport", port, "-d", "192.168.0.96/28", "-j", "DROP")
		}
	}
	cut(two, "-I")
	c.awaitEdge(15*time.Second, "no real server for loadb2", "loadb1 loadb3")
	cut(one, "-I")
	cut(three, "-I")
	lab.Eventually(t, "all are down for loadb1", func() bool { return real(one.status(), "web", "192.168.0.101:80").State == status.StateDown })
	time.Sleep(15 * time.Second)
	if got := c.edgeHolders(); got == "" {
		t.Error("no director has the address while all checks fail")
	} else {
		t.Logf("while all checks fail, %s have the address", got)
	}
	for _, l := range c.lbs {
		cut(l, "-D")
	}
	c.awaitEdge(time.Minute, "all is well again", "loadb1 loadb2 loadb3")
}

// answers checks that the client reaches edgeVIP by its route.
func (c *cluster) answers(l *lb) {
	c.t.Helper()
	if _, err := c.client.Get("http://"+edgeVIP+"/", time.Second); err != nil {
		c.t.Errorf("through %s: %v", l.name, err)
	}
}

// TestSharedDrain drains a real server that has connections through two directors:
// the drain has ended when the last of them has.
func TestSharedDrain(t *testing.T) {
	c := newCluster(t, 2)
	c.setup("dr", vip4, edgeVIP)
	for i, l := range c.lbs {
		l.start(c.sharedFile(i))
	}
	c.awaitEdge(15*time.Second, "start", "loadb1 loadb2")
	one, two := c.lbs[0], c.lbs[1]

	// With one real server disabled, the other one gets the connections.
	one.must("disable", "192.168.0.102:7", "--virtual", "edge-echo")
	var holds []*lab.Hold
	for i, l := range c.lbs {
		client := c.net.Host("client-of-"+l.name, fmt.Sprintf("192.168.0.%d/24", 2+i))
		client.Route(edgeVIP+"/32", l.host.Addr("4").String())
		holds = append(holds, client.Hold("tcp", edgeVIP+":7"))
	}
	one.must("enable", "192.168.0.102:7", "--virtual", "edge-echo")
	two.must("drain", "192.168.0.101:7", "--virtual", "edge-echo")

	state := func(l *lb) string { return real(l.status(), "edge-echo", "192.168.0.101:7").State }
	for i, hold := range holds {
		time.Sleep(10 * time.Second)
		for _, l := range c.lbs {
			if got := state(l); got != status.StateDraining {
				t.Errorf("%s says %s, but a connection is left", l.name, got)
			}
		}
		if r := hold.Stop(); r.Broken != nil {
			t.Errorf("connection through %s: %v", c.lbs[i].name, r)
		}
	}
	for _, l := range c.lbs {
		lab.Eventually(t, "the drain has ended for "+l.name, func() bool { return state(l) == status.StateDrained })
	}
}
