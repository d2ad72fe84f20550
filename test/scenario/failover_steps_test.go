package scenario

import (
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// syncDelay is after how long a connection is known to the standby.
const syncDelay = 4 * time.Second

func (c *cluster) holdMany(n int, addr string) (held []*lab.Hold) {
	for range n {
		held = append(held, c.client.Hold("tcp", addr, 300*time.Millisecond))
	}
	return held
}

// failover moves the address at once.
func (c *cluster) failover(to string) {
	c.t.Helper()
	start := time.Now()
	out, code := tryOn(c.t, c.lbs[0].host, "failover", "--force", "--to", to, "--socket", c.lbs[0].socket())
	if took := time.Since(start); code != 0 || took > time.Second {
		c.t.Errorf("failover to %s: exit %d after %v: %s", to, code, took, out)
	}
}

// checkedFailover moves the address as an operator does, and wants the clients to be judged.
func (c *cluster) checkedFailover(to string) {
	c.t.Helper()
	out, code := tryOn(c.t, c.lbs[0].host, "failover", "--to", to, "--socket", c.lbs[0].socket())
	if c.t.Log(out); code != 0 || !strings.Contains(out, "got an answer") {
		c.t.Errorf("failover to %s: exit %d", to, code)
	}
}

// failoverAndWait is failover for connections that arrive late: the command waits for them.
func (c *cluster) failoverAndWait(to string) {
	c.t.Helper()
	if out, code := tryOn(c.t, c.lbs[0].host, "failover", "--to", to, "--socket", c.lbs[0].socket()); code != 0 {
		c.t.Errorf("failover to %s: exit %d: %s", to, code, out)
	}
}

// failoverWhenReady repeats the command until the director, which may have just started, can take over.
func (c *cluster) failoverWhenReady(to *lb) {
	c.t.Helper()
	lab.Eventually(c.t, to.name+" takes over", func() bool {
		out, code := tryOn(c.t, to.host, "failover", "--to", to.name, "--socket", to.socket())
		if strings.Contains(out, "warning") {
			c.t.Errorf("failover to %s: %s", to.name, out)
		}
		return code == 0
	})
}

// moveTo moves the address to a machine with `ipvsd failover`.
func (c *cluster) moveTo(name string) {
	c.t.Helper()
	if out, code := tryOn(c.t, c.lbs[0].host, "failover", "--to", name, "--socket", c.lbs[0].socket()); code != 0 {
		c.t.Fatalf("failover: exit %d\n%s", code, out)
	}
	c.oneHolder(name)
}
