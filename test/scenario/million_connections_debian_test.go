//go:build debiankernel

package scenario

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestMillionConnections has the package's 2^20 buckets, which the kernel walks for each page of its list.
// It takes four minutes, so only `make test-million` runs it.
func TestMillionConnections(t *testing.T) {
	c := newCluster(t, 2)
	far := c.distantClient()
	c.startServices(withMulticast + onBothNodes("web", "address = \"192.168.0.105:80\"\nscheduler = \"rr\"") + onBothNodes("echo", echoService))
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

// TestMillionBucketsWholeTable reboots a standby beside 100,000 connections, under traffic.
func TestMillionBucketsWholeTable(t *testing.T) {
	c := newCluster(t, 2)
	c.startServices(withMulticast + onBothNodes("web", "address = \"192.168.0.105:80\"\nscheduler = \"rr\""))
	active, standby := c.lbs[0], c.lbs[1]
	c.fill(100_000)
	time.Sleep(2 * time.Second)
	want, _ := active.counts("web")
	load := c.client.Load("http://"+vip4, lab.Every(100*time.Millisecond))
	time.Sleep(5 * time.Second)
	t.Logf("before: %v", load.Report())
	standby.reboot()
	began := time.Now()
	for !standby.hasAll() && time.Since(began) < time.Minute {
		time.Sleep(500 * time.Millisecond)
	}
	got, _ := standby.counts("web")
	t.Logf("%d of %d connections after %v; meanwhile: %v", got, want, time.Since(began), load.Between(began, time.Now()))
	if !standby.hasAll() || got < want {
		t.Error("the standby lacks connections after a minute")
	}
	noneFailed(t, load.Stop())
}
