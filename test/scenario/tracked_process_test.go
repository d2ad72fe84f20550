package scenario

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// proxy is HAProxy or nginx on a director. The lab's hosts see each other's processes, so each copy has a name of its own.
type proxy struct {
	*lb
	process string
	argv    []string
	master  *lab.Proc
}

func newProxy(l *lb, program string) *proxy {
	p := &proxy{lb: l, process: program + "-" + l.name}
	binary, file := filepath.Join(l.dir, p.process), filepath.Join(l.dir, program+".conf")
	l.host.Run("ln", "-s", "/usr/sbin/"+program, binary)
	if program == "nginx" {
		p.argv = []string{binary, "-e", "stderr", "-c", file}
		mustWrite(l.t, file, fmt.Sprintf("daemon off; pid %s.pid; events {}\nhttp { access_log off; server { listen 80; return 200 %s; } }\n",
			binary, l.name))
	} else {
		p.argv = []string{binary, "-W", "-f", file}
		mustWrite(l.t, file, "global\n maxconn 100\nfrontend web\n mode http\n timeout client 5s\n bind :80\n"+
			" http-request return status 200 content-type text/plain string "+l.name+"\n")
	}
	p.run()
	return p
}

func (p *proxy) run() {
	p.t.Helper()
	p.master = p.host.Start(p.argv...)
	lab.Eventually(p.t, p.process+" answers", func() bool {
		_, err := p.host.Get("http://127.0.0.1/", time.Second)
		return err == nil
	})
}

// proxyCluster starts two directors as in docs/haproxy.md; keys and track have more lines for [cluster] and [[cluster.track]].
func proxyCluster(t *testing.T, program, keys, track string) (c *cluster, one, two *proxy) {
	c = clusterOf(newFarm(t, 0), 2)
	both := []*proxy{newProxy(c.lbs[0], program), newProxy(c.lbs[1], program)}
	c.startWith(func(i int) string {
		more := fmt.Sprintf("%s\n%s\n[[cluster.track]]\nprocess = %q\n%s\n", witnessed, keys, both[i].process, track)
		head, _, _ := strings.Cut(c.file(i, more), "[check]")
		return strings.Replace(head, "priority = 90", "priority = 99", 1) + fmt.Sprintf("\n[[vip]]\naddress = \"%s/24\"\n", vip4)
	})
	return c, both[0], both[1]
}

// outage returns for how long clients fail after harm, which must move the address to another director.
func (c *cluster) outage(to string, harm func()) time.Duration {
	c.t.Helper()
	load := c.client.Load("http://" + vip4 + "/")
	time.Sleep(200 * time.Millisecond)
	harm()
	moved := load.WaitFor(func(r lab.Report) bool { return r.Servers[to].Count > 10 }, 15*time.Second)
	r := load.Stop()
	if c.t.Logf("%v", r); !moved {
		c.t.Fatalf("%s doesn't serve", to)
	}
	return r.Outage.Duration()
}

func testTrackedProcess(t *testing.T, program, keys, track string, reload syscall.Signal) {
	c, one, two := proxyCluster(t, program, keys, track)
	term := one.status().Cluster.Groups[0].Term
	for range 3 {
		one.master.Signal(reload)
		time.Sleep(time.Second)
	}
	if g := one.status().Cluster.Groups[0]; g.Holder != one.name || g.Term != term {
		t.Fatalf("reloads have moved the address: %+v", g)
	}
	if d := c.outage(two.name, func() { one.master.Signal(syscall.SIGTERM) }); d > 300*time.Millisecond {
		t.Errorf("outage of %v", d)
	}

	// With both gone, the address waits for the first that is back.
	two.master.Signal(syscall.SIGTERM)
	time.Sleep(time.Second)
	c.oneHolder(two.name)
	one.run()
	c.oneHolder(one.name)
}

// TestTrackedHAProxy has the settings that the import of docs/haproxy.md writes.
func TestTrackedHAProxy(t *testing.T) {
	testTrackedProcess(t, "haproxy", "preempt = true", "weight = 2\ninterval = \"2s\"\nrise = 1\nfall = 1", syscall.SIGUSR2)
}

func TestTrackedNginx(t *testing.T) {
	testTrackedProcess(t, "nginx", "", "", syscall.SIGHUP)
}

func TestTrackedProcessWithFall(t *testing.T) {
	c, one, two := proxyCluster(t, "haproxy", "", "fall = 3")
	one.master.Signal(syscall.SIGTERM)
	time.Sleep(6500 * time.Millisecond) // three tests take at least 2 s, and then the other director must be better for 5 s
	if !one.hasVIP() {
		t.Error("the address has moved early")
	}
	c.oneHolder(two.name)
}
