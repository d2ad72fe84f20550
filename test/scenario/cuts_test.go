package scenario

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

func awaitWriter(t *testing.T, director interface{ status() status.Status }, address string) {
	t.Helper()
	lab.Eventually(t, address+" is the writer", func() bool {
		return slices.ContainsFunc(director.status().Virtuals, func(v status.Virtual) bool { return v.Writer == address })
	})
}

// TestWaitingClientsAreTold: clients get an error after the writer has changed, and not before. Many neighbors take longer.
func TestWaitingClientsAreTold(t *testing.T) {
	f, webs := drFarm(t, 2)
	for _, node := range f.nodes {
		node.QuietServer(":9")
	}
	f.start(strings.Replace(oneWriter, ":7", ":9", 1))
	awaitWriter(t, f, web1+":9")
	var pool, neighbors []net.Conn
	for i := range 20 {
		pool = append(pool, waitingClient(t, f.client, vip4+":9"))
		neighbors = append(neighbors, waitingClient(t, f.net.Host(fmt.Sprint("c", i), fmt.Sprintf("192.168.0.%d/24", 10+i)), vip4+":9"))
	}
	webs[1].Page(testPage, 503, "")
	f.nodes[0].Cut()
	if n := countResets(5*time.Second, pool...); n > 0 {
		t.Fatalf("%d connections were reset although the writer stays", n)
	}
	withinBudget(t, "telling the clients", []*lab.Host{f.director}, func() {
		webs[1].Page(testPage, 200, testBody)
		awaitWriter(t, f, web2+":9")
		fresh := f.client.Rest(2, vip4+":9")
		if n := countResets(time.Second, pool...); n != len(pool) {
			t.Errorf("%d of %d connections of the largest client got an error at once", n, len(pool))
		}
		if n := countResets(25*time.Second, neighbors...); n != len(neighbors) {
			t.Errorf("%d of %d neighbors got an error", n, len(neighbors))
		}
		atMostBroken(t, "to the new writer", fresh, 0)
	})
}

// twoMachinesWith is twoMachinesFile with another text in place of its virtual services.
func (c *cluster) twoMachinesWith(i int, text string) string {
	head, _, _ := strings.Cut(c.twoMachinesFile(i), "[[virtual]]")
	return head + text
}

func (l *lb) kernelHas(service string) bool {
	return strings.Contains(printTable(l.host), service)
}

// TestStopBesideReplica stops the active director on the machine of the replica. Its kernel must pass clients on to the
// writer as long as they arrive there.
func TestStopBesideReplica(t *testing.T) {
	c, webs := newTwoMachines(t)
	one, two := c.lbs[0], c.lbs[1]
	track := c.save("track", "0")
	one.reload(c.twoMachinesWith(0, oneWriter))
	two.reload(c.twoMachinesWith(1, fmt.Sprintf("[[cluster.track]]\nfile = %q\n", track)+oneWriter))
	webs[0].Page(testPage, 503, "")
	stop := func(when string, keepsService bool) {
		t.Helper()
		awaitWriter(t, one, web2+":7")
		awaitWriter(t, two, web2+":7")
		c.moveTo("web1")
		pool := c.client.Rest(4, vip4+":7")
		if keepsService {
			c.save("track", "254")
			lab.Eventually(t, "the standby has a fault", func() bool { return two.group("default").State == "fault" })
		}
		one.stop()
		if keeps := one.kernelHas(vip4 + ":7"); keeps != keepsService {
			t.Errorf("%s: the virtual service stays: %t", when, keeps)
		}
		atMostBroken(t, when, pool, 0)
	}
	stop("the standby takes over", false)
	one.start(c.twoMachinesWith(0, oneWriter))
	stop("the standby can't take over", true)
}

// TestWritersOnDirectors runs on the lab's kernel, which can't reset sockets. TestDebianCutsOnDirector has one that can.
func TestWritersOnDirectors(t *testing.T) {
	c, webs := newTwoMachines(t)
	one, two := c.lbs[0], c.lbs[1]
	file := func(i int) string { return c.twoMachinesWith(i, strings.Replace(oneWriter, ":7", ":9", 1)) }
	for i, l := range c.lbs {
		l.host.QuietServer(":9")
		l.reload(file(i))
		awaitWriter(t, l, web1+":9")
	}
	reportsUncut := func() bool {
		return slices.ContainsFunc(one.status().Problems, func(p status.Problem) bool { return p.Code == "not_cut" })
	}

	two.proc.Signal(syscall.SIGUSR2)
	if err := two.proc.Wait(settleLimit); err != nil || !two.kernelHas(vip4+":9") {
		t.Fatalf("a restart has removed the virtual service: %v", err)
	}
	two.start(file(1))
	awaitWriter(t, two, web1+":9")
	two.stop()

	t.Log("the server beside the stopped director becomes the writer")
	old := waitingClient(t, c.client, vip4+":9")
	webs[0].Page(testPage, 503, "")
	awaitWriter(t, one, web2+":9")
	pool := c.client.Rest(4, vip4+":9")
	lab.Eventually(t, "the remaining connection is a problem", reportsUncut)
	old.Close()
	lab.Eventually(t, "the problem ends with it", func() bool { return !reportsUncut() })

	t.Log("that director starts with an outdated writer")
	webs[0].Page(testPage, 200, testBody)
	two.start(file(1))
	awaitWriter(t, two, web2+":9")
	time.Sleep(6 * time.Second)
	awaitWriter(t, one, web2+":9")
	atMostBroken(t, "after the start", pool, 0)

	t.Log("the machine with the VIP and the writer dies")
	c.moveTo("web2")
	waiting := waitingClient(t, c.client, vip4+":9")
	time.Sleep(time.Second)
	two.host.Cut()
	two.proc.Kill()
	awaitWriter(t, one, web1+":9")
	if countResets(5*time.Second, waiting) != 1 {
		t.Error("the client still waits")
	}

	webs[0].Page(testPage, 503, "")
	awaitWriter(t, one, "")
	one.stop()
	if !one.kernelHas(vip4 + ":9") {
		t.Error("the last director has removed the virtual service")
	}
}
