package cluster

import (
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestClusterMoves moves the address in every way, with one client that opens a
// connection every 20 ms and one that holds a connection: a planned move costs
// nothing, not even what is in flight, and the held connection lives over each.
func TestClusterMoves(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	hold := c.Client.Hold("tcp", "192.168.0.105:7")
	time.Sleep(scenario.SyncDelay)

	planned := func(what, to string, move func()) {
		t.Helper()
		load := c.Client.Load("http://192.168.0.105/")
		time.Sleep(500 * time.Millisecond)
		move()
		c.AwaitHolder(to)
		time.Sleep(500 * time.Millisecond)
		r := load.Stop()
		scenario.NoneFailed(t, r)
		t.Logf("%s: %v", what, r)
	}
	planned("failover", "loadb2", func() {
		if out, code := c.Directors[0].Try("failover"); code != 0 {
			t.Errorf("failover: exit %d\n%s", code, out)
		} else {
			t.Logf("failover says: %s", out)
		}
	})
	planned("failover --to, asked on the standby", "loadb1", func() {
		c.Directors[0].WantExit(0, "failover", "--to", "loadb1")
	})
	planned("SIGTERM", "loadb2", c.Directors[0].Stop)
	if r := hold.Report(); r.Broken != nil {
		t.Errorf("held connection: %v", r)
	}

	// The first comes back: no fail-back without preempt.
	c.Directors[0].Start(c.File(0, farm.Witnessed))
	time.Sleep(5 * time.Second)
	c.AwaitHolder("loadb2")
	if r := hold.Stop(); r.Broken != nil {
		t.Errorf("held connection: %v", r)
	}

	one, slow := c.Directors[0], c.File(0, farm.Witnessed+"\n[cluster.hooks]\nactive = [\"/bin/sleep\", \"30\"]")
	one.Reload(slow)
	planned("restart while a hook takes longer than the lifetime of the address", "loadb1", func() {
		one.WantExit(0, "failover", "--to", "loadb1")
		one.Proc.Signal(syscall.SIGUSR2)
		if err := one.Proc.Wait(10 * time.Second); err != nil {
			t.Errorf("restart: %v", err)
		}
		if !one.HoldsVIP() || c.Directors[1].HoldsVIP() {
			t.Error("the address moved before the process had ended")
		}
		one.Start(slow)
	})
}

// TestClusterDeath kills the active director, with and without its machine, and
// hangs it: another holds the address, the held connection lives, and afterwards
// exactly one holds it.
func TestClusterDeath(t *testing.T) {
	for _, tt := range []struct {
		name   string
		hurt   func(*farm.Director)
		outage time.Duration // the lab's clock; measured figures are make bench's
		within time.Duration // until another holds it
		heal   func(*farm.Cluster, *farm.Director)
	}{
		{
			name: "machine dead", hurt: func(l *farm.Director) { l.PowerOff() },
			outage: 1500 * time.Millisecond, within: 3 * time.Second,
			heal: func(c *farm.Cluster, l *farm.Director) { l.Host.Heal(); l.Start(c.File(0, farm.Witnessed)) },
		},
		{
			name: "cable cut", hurt: func(l *farm.Director) { l.Host.Cut() },
			outage: 1500 * time.Millisecond, within: 3 * time.Second,
			heal: func(_ *farm.Cluster, l *farm.Director) { l.Host.Heal() },
		},
		{
			name: "process killed", hurt: func(l *farm.Director) { l.Proc.Kill() },
			outage: time.Second, within: 6 * time.Second,
			heal: func(c *farm.Cluster, l *farm.Director) { l.Start(c.File(0, farm.Witnessed)) },
		},
		{
			name: "process hung", hurt: func(l *farm.Director) { l.Proc.Signal(syscall.SIGSTOP) },
			outage: time.Second, within: 6 * time.Second,
			heal: func(_ *farm.Cluster, l *farm.Director) { l.Proc.Signal(syscall.SIGCONT) },
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := farm.NewCluster(t, 2)
			c.StartAll(farm.Witnessed)
			hold := c.Client.Hold("tcp", "192.168.0.105:7")
			time.Sleep(scenario.SyncDelay)
			load := c.Client.Load("http://192.168.0.105/")
			time.Sleep(500 * time.Millisecond)

			tt.hurt(c.Directors[0])
			lab.Within(t, tt.within, "loadb2 holds the address", c.Directors[1].HoldsVIP)
			time.Sleep(time.Second)
			r := load.Stop()
			t.Logf("%v", r)
			if r.Outage.Open || r.Outage.Duration() > tt.outage {
				t.Errorf("outage %v, want at most %v: %v", r.Outage.Duration(), tt.outage, r)
			}
			tt.heal(c, c.Directors[0])
			time.Sleep(4 * time.Second)
			c.AwaitHolder("loadb2")
			if r := hold.Stop(); r.Broken != nil {
				t.Errorf("held connection: %v", r)
			}
		})
	}
}

// TestClusterThree has three directors with a majority: the lone one gives up,
// the others go on.
func TestClusterThree(t *testing.T) {
	c := farm.NewCluster(t, 3)
	c.StartAll("")
	load := c.Client.Load("http://192.168.0.105/")
	time.Sleep(500 * time.Millisecond)
	c.Directors[0].Host.Cut()
	lab.Eventually(t, "loadb2 holds the address", c.Directors[1].HoldsVIP)
	lab.Eventually(t, "the lone director gave it up", func() bool { return !c.Directors[0].HoldsVIP() })
	c.Directors[0].Host.Heal()
	time.Sleep(2 * time.Second)
	c.AwaitHolder("loadb2")
	r := load.Stop()
	if r.Outage.Open || r.Outage.Duration() > 3*time.Second {
		t.Errorf("outage: %v", r)
	}
}
