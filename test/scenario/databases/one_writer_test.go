package databases

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

const oneWriter = `
[[virtual]]
name = "db"
address = "192.168.0.105:7"
exclusive = true
check = { type = "http", port = 80, request = "` + farm.TestPage + `", interval = "1s", timeout = "500ms", fall = 2 }
real = [{ name = "web1", address = "192.168.0.101" }, { name = "web2", address = "192.168.0.102" }]
`

// TestOneWriter has two servers that take connections whatever their checks say.
func TestOneWriter(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	c := farm.ClusterOf(f, 2)
	c.StartServices(oneWriter)
	one, two := c.Directors[0], c.Directors[1]
	health := func(i, code int) { webs[i].Page(farm.TestPage, code, farm.TestBody) }
	load := c.Client.Load("tcp://192.168.0.105:7", lab.Every(200*time.Millisecond))
	from := time.Now()
	only := func(when, writer string) {
		t.Helper()
		time.Sleep(2 * time.Second)
		r := load.Between(from, time.Now())
		if from = time.Now(); len(r.Servers) != 1 || r.Servers[writer].Count == 0 {
			t.Fatalf("%s: want only %s: %v", when, writer, r)
		}
	}
	changes := func(held *lab.Hold, former, next string) {
		t.Helper()
		lab.Eventually(t, next+" gets connections", func() bool { return load.Since(from, next) > 0 })
		lab.Eventually(t, "the connection to "+former+" has ended", func() bool { return held.Report().Broken != nil })
		r := load.Between(from, time.Now())
		if from = time.Now(); !r.Servers[former].Last.Before(r.Servers[next].First) {
			t.Fatalf("both had connections: %v", r)
		}
	}
	only("at the start", "web1")

	held := c.Client.Hold("tcp", "192.168.0.105:7")
	health(0, 503)
	changes(held, "web1", "web2")
	for _, l := range c.Directors {
		lab.Eventually(t, l.Name+" has the writer, and no problem", func() bool {
			s := l.Status()
			return s.Virtuals[0].Writer == "192.168.0.102:7" && len(s.Problems) == 0
		})
	}
	health(0, 200)
	time.Sleep(2 * time.Second)
	only("the first is healthy again", "web2")

	t.Log("all checks fail for a while")
	health(0, 503)
	health(1, 503)
	lab.Eventually(t, "no writer is a problem", func() bool { return strings.Contains(one.Status().Virtuals[0].Reason, "no real server is up") })
	one.WantExit(2, "status")
	health(1, 200)
	health(0, 200)
	time.Sleep(3 * time.Second)
	only("after the outage", "web2")

	t.Log("both directors restart with an empty kernel, the standby first")
	two.Stop()
	one.Stop()
	for i, l := range []*farm.Director{two, one} {
		l.Host.Run("ipvsadm", "--clear")
		l.Start(c.Head(1-i, farm.Witnessed) + oneWriter)
		lab.Eventually(t, l.Name+" has the writer", func() bool { s := l.Status(); return s.Ready && s.Virtuals[0].Writer != "" })
		c.AwaitHolder(two.Name)
	}
	only("after the restarts", "web2")

	t.Log("a drain waits for the connections")
	held = c.Client.Hold("tcp", "192.168.0.105:7")
	two.WantExit(0, "drain", "web2")
	time.Sleep(3 * time.Second)
	if reason := two.Status().Virtuals[0].Reason; load.Since(from, "web1") > 0 || !strings.Contains(reason, "waits for the drain of web2") {
		t.Errorf("the reason is %q: %v", reason, load.Between(from, time.Now()))
	}
	if r := held.Stop(); r.Broken != nil {
		t.Errorf("during the drain: %v", r)
	}
	lab.Eventually(t, "web1 gets connections", func() bool { return load.Since(from, "web1") > 0 })
	from = time.Now()
	two.WantExit(0, "enable", "web2")

	two.WantExit(0, "failover")
	only("after a failover", "web1")

	t.Log("only the standby's check of the writer fails")
	two.Host.Run("iptables", "-A", "OUTPUT", "-d", "192.168.0.101", "-p", "tcp", "--dport", "80", "-j", "REJECT", "--reject-with", "tcp-reset")
	lab.Eventually(t, "the standby says so", func() bool { return strings.Contains(two.Status().Virtuals[0].Reason, "only here") })
	held = c.Client.Hold("tcp", "192.168.0.105:7")
	only("while the standby would not serve", "web1")
	if out, code := one.Try("failover"); code != 1 || !one.HoldsVIP() {
		t.Fatalf("failover: exit %d\n%s", code, out)
	}
	one.PowerOff()
	changes(held, "web1", "web2")
}
