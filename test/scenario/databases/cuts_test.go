package databases

import (
	"errors"
	"fmt"
	"net"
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

// waitingClient opens a connection on which it sends nothing, not even keepalives.
func waitingClient(t *testing.T, h *lab.Host, address string) net.Conn {
	t.Helper()
	c, err := h.Dial("tcp", address, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.(*net.TCPConn).SetKeepAlive(false)
	return c
}

// countResets returns how many of the connections are reset within a time.
func countResets(limit time.Duration, conns ...net.Conn) (n int) {
	time.Sleep(limit)
	for _, c := range conns {
		_ = c.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
		if _, err := c.Read(make([]byte, 1)); errors.Is(err, syscall.ECONNRESET) {
			n++
		}
	}
	return n
}

func awaitWriter(t *testing.T, director *farm.Director, address string) {
	t.Helper()
	lab.Eventually(t, address+" is the writer", func() bool {
		return slices.ContainsFunc(director.Status().Virtuals, func(v status.Virtual) bool { return v.Writer == address })
	})
}

// TestWaitingClientsAreTold: clients get an error after the writer has changed, and not before. Many neighbors take longer.
func TestWaitingClientsAreTold(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	for _, node := range f.Nodes {
		node.QuietServer(":9")
	}
	f.StartReady(strings.Replace(oneWriter, ":7", ":9", 1))
	awaitWriter(t, f.Director, scenario.Web1+":9")
	var pool, neighbors []net.Conn
	for i := range 20 {
		pool = append(pool, waitingClient(t, f.Client, farm.VIP4+":9"))
		neighbors = append(neighbors, waitingClient(t, f.Net.Host(fmt.Sprint("c", i), fmt.Sprintf("192.168.0.%d/24", 10+i)), farm.VIP4+":9"))
	}
	webs[1].Page(farm.TestPage, 503, "")
	f.Nodes[0].Cut()
	if n := countResets(5*time.Second, pool...); n > 0 {
		t.Fatalf("%d connections were reset although the writer stays", n)
	}
	scenario.WithinBudget(t, "telling the clients", []*lab.Host{f.Host}, func() {
		webs[1].Page(farm.TestPage, 200, farm.TestBody)
		awaitWriter(t, f.Director, scenario.Web2+":9")
		fresh := f.Client.Rest(2, farm.VIP4+":9")
		if n := countResets(time.Second, pool...); n != len(pool) {
			t.Errorf("%d of %d connections of the largest client got an error at once", n, len(pool))
		}
		if n := countResets(25*time.Second, neighbors...); n != len(neighbors) {
			t.Errorf("%d of %d neighbors got an error", n, len(neighbors))
		}
		scenario.AtMostBroken(t, "to the new writer", fresh, 0)
	})
}

// twoMachinesWith is twoMachinesFile with another text in place of its virtual services.
func twoMachinesWith(c *farm.Cluster, i int, text string) string {
	head, _, _ := strings.Cut(scenario.TwoMachinesFile(c, i), "[[virtual]]")
	return head + text
}

func kernelHas(l *farm.Director, service string) bool {
	return strings.Contains(l.Table(), service)
}

// TestStopBesideReplica stops the active director on the machine of the replica. Its kernel must pass clients on to the
// writer as long as they arrive there.
func TestStopBesideReplica(t *testing.T) {
	c, webs := scenario.NewTwoMachines(t)
	one, two := c.Directors[0], c.Directors[1]
	track := c.Directors[1].Save("track", "0")
	one.Reload(twoMachinesWith(c, 0, oneWriter))
	two.Reload(twoMachinesWith(c, 1, fmt.Sprintf("[[cluster.track]]\nfile = %q\n", track)+oneWriter))
	webs[0].Page(farm.TestPage, 503, "")
	stop := func(when string, keepsService bool) {
		t.Helper()
		awaitWriter(t, one, scenario.Web2+":7")
		awaitWriter(t, two, scenario.Web2+":7")
		scenario.MoveTo(c, "web1")
		pool := c.Client.Rest(4, farm.VIP4+":7")
		if keepsService {
			c.Directors[1].Save("track", "254")
			lab.Eventually(t, "the standby has a fault", func() bool { return two.Group("default").State == "fault" })
		}
		one.Stop()
		if keeps := kernelHas(one, farm.VIP4+":7"); keeps != keepsService {
			t.Errorf("%s: the virtual service stays: %t", when, keeps)
		}
		scenario.AtMostBroken(t, when, pool, 0)
	}
	stop("the standby takes over", false)
	one.Start(twoMachinesWith(c, 0, oneWriter))
	stop("the standby can't take over", true)
}

// TestWritersOnDirectors runs on the lab's kernel, which can't reset sockets. TestDebianCutsOnDirector has one that can.
func TestWritersOnDirectors(t *testing.T) {
	c, webs := scenario.NewTwoMachines(t)
	one, two := c.Directors[0], c.Directors[1]
	file := func(i int) string { return twoMachinesWith(c, i, strings.Replace(oneWriter, ":7", ":9", 1)) }
	for i, l := range c.Directors {
		l.Host.QuietServer(":9")
		l.Reload(file(i))
		awaitWriter(t, l, scenario.Web1+":9")
	}
	reportsUncut := func() bool {
		return slices.ContainsFunc(one.Status().Problems, func(p status.Problem) bool { return p.Code == "not_cut" })
	}

	two.Proc.Signal(syscall.SIGUSR2)
	if err := two.Proc.Wait(scenario.SettleLimit); err != nil || !kernelHas(two, farm.VIP4+":9") {
		t.Fatalf("a restart has removed the virtual service: %v", err)
	}
	two.Start(file(1))
	awaitWriter(t, two, scenario.Web1+":9")
	two.Stop()

	t.Log("the server beside the stopped director becomes the writer")
	old := waitingClient(t, c.Client, farm.VIP4+":9")
	webs[0].Page(farm.TestPage, 503, "")
	awaitWriter(t, one, scenario.Web2+":9")
	pool := c.Client.Rest(4, farm.VIP4+":9")
	lab.Eventually(t, "the remaining connection is a problem", reportsUncut)
	old.Close()
	lab.Eventually(t, "the problem ends with it", func() bool { return !reportsUncut() })

	t.Log("that director starts with an outdated writer")
	webs[0].Page(farm.TestPage, 200, farm.TestBody)
	two.Start(file(1))
	awaitWriter(t, two, scenario.Web2+":9")
	time.Sleep(6 * time.Second)
	awaitWriter(t, one, scenario.Web2+":9")
	scenario.AtMostBroken(t, "after the start", pool, 0)

	t.Log("the machine with the VIP and the writer dies")
	scenario.MoveTo(c, "web2")
	waiting := waitingClient(t, c.Client, farm.VIP4+":9")
	time.Sleep(time.Second)
	two.PowerOff()
	awaitWriter(t, one, scenario.Web1+":9")
	if countResets(5*time.Second, waiting) != 1 {
		t.Error("the client still waits")
	}

	webs[0].Page(farm.TestPage, 503, "")
	awaitWriter(t, one, "")
	one.Stop()
	if !kernelHas(one, farm.VIP4+":9") {
		t.Error("the last director has removed the virtual service")
	}
}
