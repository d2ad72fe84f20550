package failover

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// proxy is HAProxy or nginx on a director. The lab's hosts see each other's processes, so each copy has a name of its own.
type proxy struct {
	*farm.Director
	process string
	argv    []string
	master  *lab.Proc
}

func newProxy(l *farm.Director, program string) *proxy {
	p := &proxy{Director: l, process: program + "-" + l.Name}
	binary, file := l.Path(p.process), filepath.Join(l.Dir, program+".conf")
	l.Host.Run("ln", "-s", "/usr/sbin/"+program, binary)
	if program == "nginx" {
		p.argv = []string{binary, "-e", "stderr", "-c", file}
		farm.WriteFile(l.T, file, fmt.Sprintf("daemon off; pid %s.pid; events {}\nhttp { access_log off; server { listen 80; return 200 %s; } }\n",
			binary, l.Name), 0o644)
	} else {
		p.argv = []string{binary, "-W", "-f", file}
		farm.WriteFile(l.T, file, "global\n maxconn 100\nfrontend web\n mode http\n timeout client 5s\n bind :80\n"+
			" http-request return status 200 content-type text/plain string "+l.Name+"\n", 0o644)
	}
	p.run()
	return p
}

func (p *proxy) run() {
	p.T.Helper()
	p.master = p.Host.Start(p.argv...)
	lab.Eventually(p.T, p.process+" answers", func() bool {
		_, err := p.Host.Get("http://127.0.0.1/", time.Second)
		return err == nil
	})
}

// proxyCluster starts two directors as in docs/haproxy.md; keys and track have more lines for [cluster] and [[cluster.track]].
// The first has priority 100, and the second has priority.
func proxyCluster(t *testing.T, program string, priority int, keys, track string) (c *farm.Cluster, one, two *proxy) {
	c = farm.ClusterOf(farm.New(t, 0), 2)
	both := []*proxy{newProxy(c.Directors[0], program), newProxy(c.Directors[1], program)}
	c.StartWith(func(i int) string {
		more := fmt.Sprintf("%s\n%s\n[[cluster.track]]\nprocess = %q\n%s\n", farm.Witnessed, keys, both[i].process, track)
		head := c.Head(i, more)
		return strings.Replace(head, "priority = 90", fmt.Sprint("priority = ", priority), 1) + fmt.Sprintf("\n[[vip]]\naddress = \"%s/24\"\n", farm.VIP4)
	})
	return c, both[0], both[1]
}

func testTrackedProcess(t *testing.T, program string, priority int, keys, track string, reload syscall.Signal) {
	c, one, two := proxyCluster(t, program, priority, keys, track)
	term := one.Status().Cluster.Groups[0].Term
	for range 3 {
		one.master.Signal(reload)
		time.Sleep(time.Second)
	}
	if g := one.Status().Cluster.Groups[0]; g.Holder != one.Name || g.Term != term {
		t.Fatalf("reloads have moved the address: %+v", g)
	}
	if d := scenario.OutageAfter(c, two.Name, func() { one.master.Signal(syscall.SIGTERM) }); d > 300*time.Millisecond {
		t.Errorf("outage of %v", d)
	}

	// With both gone, the address waits for the first that is back.
	two.master.Signal(syscall.SIGTERM)
	time.Sleep(time.Second)
	c.AwaitHolder(two.Name)
	one.run()
	c.AwaitHolder(one.Name)
}

// TestTrackedHAProxy has the settings that the import of docs/haproxy.md writes.
func TestTrackedHAProxy(t *testing.T) {
	testTrackedProcess(t, "haproxy", 99, "preempt = true", "weight = 2\ninterval = \"2s\"\nrise = 1\nfall = 1", syscall.SIGUSR2)
}

// TestTrackedNginx has no weight, so the priorities don't matter.
func TestTrackedNginx(t *testing.T) {
	testTrackedProcess(t, "nginx", 5, "", "", syscall.SIGHUP)
}

// The default profile of such a file is slow only for a director that is silent.
func TestStopAndFailoverBesideProxy(t *testing.T) {
	c, one, two := proxyCluster(t, "haproxy", 99, "", "")
	if d := scenario.OutageAfter(c, two.Name, func() { one.Must("failover") }); d > 100*time.Millisecond {
		t.Errorf("failover: outage of %v", d)
	}
	if d := scenario.OutageAfter(c, one.Name, two.Stop); d > 100*time.Millisecond {
		t.Errorf("stop: outage of %v", d)
	}
}

func TestTrackedProcessWithFall(t *testing.T) {
	c, one, two := proxyCluster(t, "haproxy", 99, "", "fall = 3")
	one.master.Signal(syscall.SIGTERM)
	time.Sleep(6500 * time.Millisecond) // three tests take at least 2 s, and then the other director must be better for 5 s
	if !one.HoldsVIP() {
		t.Error("the address has moved early")
	}
	c.AwaitHolder(two.Name)
}
