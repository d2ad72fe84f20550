package scenario

import (
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// SyncDelay is after how long a connection is known to the standby.
const SyncDelay = 4 * time.Second

func HoldMany(c *farm.Cluster, n int, addr string) (held []*lab.Hold) {
	for range n {
		held = append(held, c.Client.Hold("tcp", addr, 300*time.Millisecond))
	}
	return held
}

// ForceFailover moves the address at once.
func ForceFailover(c *farm.Cluster, to string) {
	c.T.Helper()
	start := time.Now()
	out, code := c.Directors[0].Try("failover", "--force", "--to", to)
	if took := time.Since(start); code != 0 || took > time.Second {
		c.T.Errorf("failover to %s: exit %d after %v: %s", to, code, took, out)
	}
}

// FailoverWhenReady repeats the command until the director, which may have just started, can take over.
func FailoverWhenReady(c *farm.Cluster, to *farm.Director) {
	c.T.Helper()
	lab.Eventually(c.T, to.Name+" takes over", func() bool {
		out, code := to.Try("failover", "--to", to.Name)
		if strings.Contains(out, "warning") {
			c.T.Errorf("failover to %s: %s", to.Name, out)
		}
		return code == 0
	})
}

// MoveTo moves the address to a machine with `ipvsd failover`.
func MoveTo(c *farm.Cluster, name string) {
	c.T.Helper()
	c.Directors[0].Must("failover", "--to", name)
	c.AwaitHolder(name)
}
