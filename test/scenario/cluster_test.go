package scenario

import (
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestClusterMoves moves the address in every way, with one client that opens a
// connection every 20 ms and one that holds a connection: a planned move costs
// nothing, not even what is in flight, and the held connection lives over each.
func TestClusterMoves(t *testing.T) {
	c := newCluster(t, 2)
	c.startAll(witnessed)
	hold := c.client.Hold("tcp", "192.168.0.105:7")
	time.Sleep(syncDelay)

	planned := func(what, to string, move func()) {
		t.Helper()
		load := c.client.Load("http://192.168.0.105/")
		time.Sleep(500 * time.Millisecond)
		move()
		c.oneHolder(to)
		time.Sleep(500 * time.Millisecond)
		r := load.Stop()
		noneFailed(t, r)
		t.Logf("%s: %v", what, r)
	}
	planned("failover", "loadb2", func() {
		if out, code := tryOn(t, c.lbs[0].host, "failover", "--socket", c.lbs[0].socket()); code != 0 {
			t.Errorf("failover: exit %d\n%s", code, out)
		} else {
			t.Logf("failover says: %s", out)
		}
	})
	planned("failover --to, asked on the standby", "loadb1", func() {
		if out, code := tryOn(t, c.lbs[0].host, "failover", "--to", "loadb1", "--socket", c.lbs[0].socket()); code != 0 {
			t.Errorf("failover: exit %d\n%s", code, out)
		}
	})
	planned("SIGTERM", "loadb2", c.lbs[0].stop)
	if r := hold.Report(); r.Broken != nil {
		t.Errorf("held connection: %v", r)
	}

	// The first comes back: no fail-back without preempt.
	c.lbs[0].start(c.file(0, witnessed))
	time.Sleep(5 * time.Second)
	c.oneHolder("loadb2")
	if r := hold.Stop(); r.Broken != nil {
		t.Errorf("held connection: %v", r)
	}

	one, slow := c.lbs[0], c.file(0, witnessed+"\n[cluster.hooks]\nactive = [\"/bin/sleep\", \"30\"]")
	one.reload(slow)
	planned("restart while a hook takes longer than the lifetime of the address", "loadb1", func() {
		if out, code := tryOn(t, one.host, "failover", "--to", "loadb1", "--socket", one.socket()); code != 0 {
			t.Errorf("failover: exit %d\n%s", code, out)
		}
		one.proc.Signal(syscall.SIGUSR2)
		if err := one.proc.Wait(10 * time.Second); err != nil {
			t.Errorf("restart: %v", err)
		}
		if !one.hasVIP() || c.lbs[1].hasVIP() {
			t.Error("the address moved before the process had ended")
		}
		one.start(slow)
	})
}

// TestClusterDeath kills the active director, with and without its machine, and
// hangs it: another holds the address, the held connection lives, and afterwards
// exactly one holds it.
func TestClusterDeath(t *testing.T) {
	for _, tt := range []struct {
		name   string
		hurt   func(*lb)
		outage time.Duration // the lab's clock; measured figures are make bench's
		within time.Duration // until another holds it
		heal   func(*cluster, *lb)
	}{
		{
			name: "machine dead", hurt: func(l *lb) { l.host.Cut(); l.proc.Kill() },
			outage: 1500 * time.Millisecond, within: 3 * time.Second, heal: func(c *cluster, l *lb) { l.host.Heal(); l.start(c.file(0, witnessed)) },
		},
		{
			name: "cable cut", hurt: func(l *lb) { l.host.Cut() },
			outage: 1500 * time.Millisecond, within: 3 * time.Second, heal: func(_ *cluster, l *lb) { l.host.Heal() },
		},
		{
			name: "process killed", hurt: func(l *lb) { l.proc.Kill() },
			outage: time.Second, within: 6 * time.Second, heal: func(c *cluster, l *lb) { l.start(c.file(0, witnessed)) },
		},
		{
			name: "process hung", hurt: func(l *lb) { l.proc.Signal(syscall.SIGSTOP) },
			outage: time.Second, within: 6 * time.Second, heal: func(_ *cluster, l *lb) { l.proc.Signal(syscall.SIGCONT) },
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCluster(t, 2)
			c.startAll(witnessed)
			hold := c.client.Hold("tcp", "192.168.0.105:7")
			time.Sleep(syncDelay)
			load := c.client.Load("http://192.168.0.105/")
			time.Sleep(500 * time.Millisecond)

			tt.hurt(c.lbs[0])
			lab.Within(t, tt.within, "loadb2 holds the address", c.lbs[1].hasVIP)
			time.Sleep(time.Second)
			r := load.Stop()
			t.Logf("%v", r)
			if r.Outage.Open || r.Outage.Duration() > tt.outage {
				t.Errorf("outage %v, want at most %v: %v", r.Outage.Duration(), tt.outage, r)
			}
			tt.heal(c, c.lbs[0])
			time.Sleep(4 * time.Second)
			c.oneHolder("loadb2")
			if r := hold.Stop(); r.Broken != nil {
				t.Errorf("held connection: %v", r)
			}
		})
	}
}

// TestClusterPartition cuts two directors from each other, both ways and one way,
// while the client's side stays: nobody moves, and exactly one holds the address.
func TestClusterPartition(t *testing.T) {
	c := newCluster(t, 2)
	c.startAll(witnessed)
	load := c.client.Load("http://192.168.0.105/")
	for _, dir := range []string{"-s", "-d"} {
		c.lbs[1].host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.111", "-p", "udp", "-j", "DROP")
		c.lbs[1].host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.111", "-p", "tcp", "-j", "DROP")
		if dir == "-d" {
			c.lbs[0].host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.112", "-p", "udp", "-j", "DROP")
			c.lbs[0].host.Run("iptables", "-I", "INPUT", "-s", "192.168.0.112", "-p", "tcp", "-j", "DROP")
		}
		time.Sleep(5 * time.Second)
		if !c.lbs[0].hasVIP() || c.lbs[1].hasVIP() {
			t.Errorf("after a cut between the directors: loadb1 holds %v, loadb2 holds %v", c.lbs[0].hasVIP(), c.lbs[1].hasVIP())
		}
		c.lbs[0].host.Run("iptables", "-F")
		c.lbs[1].host.Run("iptables", "-F")
		c.oneHolder("loadb1")
	}
	noneFailed(t, load.Stop())
}

// TestClusterThree has three directors with a majority: the lone one gives up,
// the others go on.
func TestClusterThree(t *testing.T) {
	c := newCluster(t, 3)
	c.startAll("")
	load := c.client.Load("http://192.168.0.105/")
	time.Sleep(500 * time.Millisecond)
	c.lbs[0].host.Cut()
	lab.Eventually(t, "loadb2 holds the address", c.lbs[1].hasVIP)
	lab.Eventually(t, "the lone director gave it up", func() bool { return !c.lbs[0].hasVIP() })
	c.lbs[0].host.Heal()
	time.Sleep(2 * time.Second)
	c.oneHolder("loadb2")
	r := load.Stop()
	if r.Outage.Open || r.Outage.Duration() > 3*time.Second {
		t.Errorf("outage: %v", r)
	}
}
