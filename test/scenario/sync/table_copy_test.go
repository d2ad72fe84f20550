package sync

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// connectMany makes established connections from clients that don't exist.
func connectMany(c *farm.Cluster, n int) {
	c.Client.Flood(lab.Flood{
		Via: c.Directors[0].Host.MAC(), To: netip.MustParseAddrPort(farm.VIP4 + ":80"), Flags: lab.SYN, Then: []byte{lab.ACK},
		N: n, Packets: n, PerSecond: 10_000,
	})
}

// TestCopyKeepsMemoryLimit has a table that outgrows the active director's memory limit.
func TestCopyKeepsMemoryLimit(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, h := range c.Nodes {
		h.QuietServer(":9")
	}
	c.StartServices(scenario.OnBothNodes("web", `address = "192.168.0.105:80"`) + scenario.OnBothNodes("quiet", `address = "192.168.0.105:9"`))
	active, standby := c.Directors[0], c.Directors[1]
	await := func(what string, ok func() bool) {
		t.Helper()
		if !scenario.Poll(time.Minute, ok) {
			t.Fatalf("not within a minute: %s; %d MB; %+v", what, active.Proc.Megabytes(t), standby.Status().Problems)
		}
	}
	says := func(text string) func() bool {
		return func() bool { return strings.Contains(fmt.Sprint(standby.Status().Problems), text) }
	}
	active.Host.Run("sh", "-ec", fmt.Sprintf(`mount -t cgroup2 none /sys/fs/cgroup; cd /sys/fs/cgroup
		echo +memory >cgroup.subtree_control; mkdir -p unit; echo 17M >unit/memory.max; echo %d >unit/cgroup.procs`, active.Proc.PID()))
	resting := c.Client.Rest(10, farm.VIP4+":9")

	connectMany(c, 55_000)
	await("the status names the limit", says("loadb1 lacks connections in its copy"))
	await("the standby still has all connections", standby.HasAllConnections)
	standby.Reboot()
	await("the standby gets them from the kernel's list", standby.HasAllConnections)

	active.Host.Run("sh", "-c", "echo max >/sys/fs/cgroup/unit/memory.max")
	await("the problems end", func() bool { return !says("lacks connections")() })
	scenario.ForceFailover(c, "loadb2")
	scenario.AtMostBroken(t, "after a failover", resting, 0)
}

// TestCopyForgetsUnreportedEnds: like a reset by the server, the removal of a real server ends connections without a report.
func TestCopyForgetsUnreportedEnds(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(farm.WebFile("quiescent = false", farm.Real1))
	active, standby := c.Directors[0], c.Directors[1]
	standby.Stop()
	rest := active.Proc.Megabytes(t)
	connectMany(c, 120_000)
	peak := active.Proc.Megabytes(t)
	c.Nodes[0].Cut()
	if !scenario.Poll(time.Minute, func() bool { return active.Proc.Megabytes(t) < rest+(peak-rest)/2 }) {
		t.Errorf("%d MB at rest, %d MB with the connections, and %d MB a minute after their end", rest, peak, active.Proc.Megabytes(t))
	}
}
