//go:build debiankernel

package sync

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestMillionConnections has the package's 2^20 buckets, which the kernel walks for each page of its list.
// It takes long, so only `make test-million` runs it.
func TestMillionConnections(t *testing.T) {
	c := farm.NewCluster(t, 2)
	far := distantClient(c)
	c.StartServices(scenario.WithMulticast + scenario.OnBothNodes("web", "address = \"192.168.0.105:80\"\nscheduler = \"rr\"") + scenario.OnBothNodes("echo", scenario.EchoService))
	old := scenario.HoldMany(c, 2, farm.VIP4+":7")
	fillWithProgress(c, 1_000_000)
	t.Log(c.Directors[0].Host.Run("ipvsadm", "-Ln"))
	duringMove(c, far, "failover", func() {
		old = append(old, scenario.HoldMany(c, 2, farm.VIP4+":7")...)
		t.Log("the failover begins")
		checkedFailover(c, "loadb2")
		t.Log("the failover has ended")
	}, "http://"+farm.VIP4)
	time.Sleep(scenario.SyncDelay)
	scenario.NoneBroken(t, "failover", old)
}

// TestMillionBucketsWholeTable reboots a standby beside 100,000 connections, under traffic.
func TestMillionBucketsWholeTable(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(scenario.WithMulticast + scenario.OnBothNodes("web", "address = \"192.168.0.105:80\"\nscheduler = \"rr\""))
	active, standby := c.Directors[0], c.Directors[1]
	fillWithProgress(c, 100_000)
	time.Sleep(2 * time.Second)
	want, _ := active.Connections("web")
	load := c.Client.Load("http://"+farm.VIP4, lab.Every(100*time.Millisecond))
	time.Sleep(5 * time.Second)
	t.Logf("before: %v", load.Report())
	standby.Reboot()
	began := time.Now()
	for !standby.HasAllConnections() && time.Since(began) < time.Minute {
		t.Logf("the standby has waited %v for the table", time.Since(began).Round(100*time.Millisecond))
		time.Sleep(500 * time.Millisecond)
	}
	got, _ := standby.Connections("web")
	t.Logf("%d of %d connections after %v; meanwhile: %v", got, want, time.Since(began), load.Between(began, time.Now()))
	if !standby.HasAllConnections() || got < want {
		t.Error("the standby lacks connections after a minute")
	}
	scenario.NoneFailed(t, load.Stop())
}

// fillWithProgress is like fillTables, but logs how far it is, and fails if the tables stop growing.
func fillWithProgress(c *farm.Cluster, connections uint32) {
	lab.Eventually(c.T, "the stream has begun", c.Directors[1].HasAllConnections)
	var most uint32
	grew := time.Now()
	c.Client.FillTables(netip.MustParseAddrPort(farm.VIP4+":80"), netip.MustParseAddrPort(scenario.Web1+":80"), func() bool {
		active, _ := c.Directors[0].Connections("web")
		standby, _ := c.Directors[1].Connections("web")
		if n := min(active, standby); n > most {
			most, grew = n, time.Now()
			c.T.Logf("the directors have %d and %d of %d connections", active, standby, connections)
		}
		if time.Since(grew) > 30*time.Second {
			c.T.Fatalf("the tables stopped growing at %d and %d connections", active, standby)
		}
		return most >= connections
	})
}
