package scenario

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// megabytes returns the memory of a director, without its program.
func (l *lb) megabytes() int { return l.proc.Megabytes(l.t) }

// connectMany makes established connections from clients that don't exist.
func (c *cluster) connectMany(n int) {
	c.client.Flood(lab.Flood{
		Via: c.lbs[0].host.MAC(), To: netip.MustParseAddrPort(vip4 + ":80"), Flags: lab.SYN, Then: []byte{lab.ACK},
		N: n, Packets: n, PerSecond: 10_000,
	})
}

// TestCopyKeepsMemoryLimit has a table that outgrows the active director's memory limit.
func TestCopyKeepsMemoryLimit(t *testing.T) {
	c := newCluster(t, 2)
	for _, h := range c.nodes {
		h.QuietServer(":9")
	}
	c.startServices(onBothNodes("web", `address = "192.168.0.105:80"`) + onBothNodes("quiet", `address = "192.168.0.105:9"`))
	active, standby := c.lbs[0], c.lbs[1]
	await := func(what string, ok func() bool) {
		t.Helper()
		if !poll(time.Minute, ok) {
			t.Fatalf("not within a minute: %s; %d MB; %+v", what, active.megabytes(), standby.status().Problems)
		}
	}
	says := func(text string) func() bool {
		return func() bool { return strings.Contains(fmt.Sprint(standby.status().Problems), text) }
	}
	active.host.Run("sh", "-ec", fmt.Sprintf(`mount -t cgroup2 none /sys/fs/cgroup; cd /sys/fs/cgroup
		echo +memory >cgroup.subtree_control; mkdir -p unit; echo 24M >unit/memory.max; echo %d >unit/cgroup.procs`, active.proc.PID()))
	resting := c.client.Rest(10, vip4+":9")

	c.connectMany(55_000)
	await("the status names the limit", says("loadb1 lacks connections in its copy"))
	await("the standby still has all connections", standby.hasAll)
	standby.reboot()
	await("the standby gets them from the kernel's list", standby.hasAll)

	active.host.Run("sh", "-c", "echo max >/sys/fs/cgroup/unit/memory.max")
	await("the problems end", func() bool { return !says("lacks connections")() })
	c.failover("loadb2")
	atMostBroken(t, "after a failover", resting, 0)
}

// TestCopyForgetsUnreportedEnds: like a reset by the server, the removal of a real server ends connections without a report.
func TestCopyForgetsUnreportedEnds(t *testing.T) {
	c := newCluster(t, 2)
	c.startServices(quick("quiescent = false", rs1))
	active, standby := c.lbs[0], c.lbs[1]
	standby.stop()
	rest := active.megabytes()
	c.connectMany(120_000)
	peak := active.megabytes()
	c.nodes[0].Cut()
	if !poll(time.Minute, func() bool { return active.megabytes() < rest+(peak-rest)/2 }) {
		t.Errorf("%d MB at rest, %d MB with the connections, and %d MB a minute after their end", rest, peak, active.megabytes())
	}
}
