//go:build debiankernel

package scenario

import (
	"testing"
	"time"
)

// TestMillionConnections has the package's 2^20 buckets, which the kernel walks for each page of its list.
// It takes four minutes, so only `make test-million` runs it.
func TestMillionConnections(t *testing.T) {
	c := newCluster(t, 2)
	far := c.distantClient()
	c.startServices(onBothNodes("web", "address = \"192.168.0.105:80\"\nscheduler = \"rr\"") + onBothNodes("echo", echoService))
	old := c.holdMany(2, vip4+":7")
	c.fill(1_000_000)
	t.Log(c.lbs[0].host.Run("ipvsadm", "-Ln"))
	c.duringMove(far, "failover", func() {
		old = append(old, c.holdMany(2, vip4+":7")...)
		c.failover("loadb2")
	}, "http://"+vip4)
	time.Sleep(syncDelay)
	noneBroken(t, "failover", old)
}
