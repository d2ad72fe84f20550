package scenario

import (
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// syncDelay is after how long a connection is known to the standby.
const syncDelay = 4 * time.Second

func holdMany(c *farm.Cluster, n int, addr string) (held []*lab.Hold) {
	for range n {
		held = append(held, c.Client.Hold("tcp", addr, 300*time.Millisecond))
	}
	return held
}

// forceFailover moves the address at once.
func forceFailover(c *farm.Cluster, to string) {
	c.T.Helper()
	start := time.Now()
	out, code := c.Directors[0].Try("failover", "--force", "--to", to)
	if took := time.Since(start); code != 0 || took > time.Second {
		c.T.Errorf("failover to %s: exit %d after %v: %s", to, code, took, out)
	}
}

// checkedFailover moves the address as an operator does, and wants the clients to be judged.
func checkedFailover(c *farm.Cluster, to string) {
	c.T.Helper()
	out, code := c.Directors[0].Try("failover", "--to", to)
	if c.T.Log(out); code != 0 || !strings.Contains(out, "got an answer") {
		c.T.Errorf("failover to %s: exit %d", to, code)
	}
}

// failoverWhenReady repeats the command until the director, which may have just started, can take over.
func failoverWhenReady(c *farm.Cluster, to *farm.Director) {
	c.T.Helper()
	lab.Eventually(c.T, to.Name+" takes over", func() bool {
		out, code := to.Try("failover", "--to", to.Name)
		if strings.Contains(out, "warning") {
			c.T.Errorf("failover to %s: %s", to.Name, out)
		}
		return code == 0
	})
}

// moveTo moves the address to a machine with `ipvsd failover`.
func moveTo(c *farm.Cluster, name string) {
	c.T.Helper()
	c.Directors[0].Must("failover", "--to", name)
	c.AwaitHolder(name)
}
