package sync

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func expectClsact(d *farm.Director, when string, want bool) {
	d.T.Helper()
	if got := strings.Contains(d.Host.Run("tc", "qdisc", "show", "dev", "eth0"), "clsact"); got != want {
		d.T.Errorf("%s: %s has the qdisc clsact: %t, want %t", when, d.Name, got, want)
	}
}

func awaitResetFilters(d *farm.Director) {
	d.T.Helper()
	lab.Eventually(d.T, d.Name+" has its filters", func() bool {
		return strings.Contains(d.Host.Run("tc", "filter", "show", "dev", "eth0", "egress"), "pref 7760")
	})
}

// startWithQdiscs starts a pair, and makes each director the standby once. One that wins the first election at once needs no qdisc.
func startWithQdiscs(c *farm.Cluster) {
	c.T.Helper()
	c.StartAll(farm.Witnessed)
	for i, d := range c.Directors {
		other := c.Directors[1-i]
		d.Must("failover", "--to", other.Name)
		c.AwaitHolder(other.Name)
		awaitResetFilters(d)
	}
}

// followManual runs the commands of docs/network.md whose block has this name.
func followManual(d *farm.Director, name string) {
	d.T.Helper()
	d.Host.Run("sh", "-ec", scenario.ShellBlock(d.T, "docs/network.md", name))
}

// TestQdiscEndsWithStop: the qdisc stays over a restart, and a later process removes it.
func TestQdiscEndsWithStop(t *testing.T) {
	c := farm.NewCluster(t, 2)
	startWithQdiscs(c)
	one, two := c.Directors[0], c.Directors[1]
	load := c.Client.Load("http://192.168.0.105/", lab.Every(50*time.Millisecond))
	for _, d := range c.Directors {
		d.StopWith(syscall.SIGUSR2, 10*time.Second)
		expectClsact(d, "during a restart", true)
		d.LaunchReady()
		time.Sleep(5 * time.Second)
		expectClsact(d, "after a restart", true)
	}
	c.AwaitHolder(one.Name)
	one.Stop()
	expectClsact(one, "after a stop with a handover", false)
	c.AwaitHolder(two.Name)
	scenario.NoneFailed(t, load.Stop())

	one.Launch()
	awaitResetFilters(one)
	one.Proc.Kill()
	_ = one.Proc.Wait(5 * time.Second)
	one.Must("clean", "--state-dir", one.StateDir())
	expectClsact(one, "after a crash and ipvsd clean", false)

	two.Stop()
	expectClsact(two, "after a stop without a successor", false)
}

// TestQdiscWithoutSync: a standby removes the qdisc when a reload turns the synchronization off. The holder keeps it,
// also when it then restarts without a cluster.
func TestQdiscWithoutSync(t *testing.T) {
	c := farm.NewCluster(t, 2)
	startWithQdiscs(c)
	one, two := c.Directors[0], c.Directors[1]
	for i, d := range c.Directors {
		d.Reload(c.File(i, farm.Witnessed) + "\n[cluster.sync]\nenabled = false\n")
	}
	time.Sleep(3 * time.Second)
	expectClsact(two, "after the reload", false)
	two.Stop()
	one.StopWith(syscall.SIGUSR2, 10*time.Second)
	one.StartReady(farm.WebFile("", farm.Real1))
	expectClsact(one, "after a restart without a cluster", true)
	one.Stop()
	expectClsact(one, "after its stop", false)
}

// TestQdiscOfOperator follows the manual. The operator's filter and the operator's own qdisc stay.
func TestQdiscOfOperator(t *testing.T) {
	c := farm.NewCluster(t, 2)
	one, two := c.Directors[0], c.Directors[1]
	clean := func(d *farm.Director) { d.Must("clean", "--state-dir", d.StateDir()) }
	followManual(two, "police")
	followManual(two, "unpolice")
	startWithQdiscs(c)
	two.Stop()
	clean(two)
	expectClsact(two, "the operator has created it", true)
	two.Host.Run("tc", "qdisc", "del", "dev", "eth0", "clsact")

	const refusal = "Error: Exclusivity flag on, cannot modify."
	if got, _ := one.Host.Try("sh", "-c", "tc qdisc add dev eth0 handle ffff: ingress 2>&1"); !strings.Contains(got, refusal) {
		t.Errorf("adding the qdisc ingress: got %q, want %q", got, refusal)
	}
	followManual(one, "police")
	one.Stop()
	clean(one)
	expectClsact(one, "with the operator's filter", true)
	followManual(one, "unpolice")
	clean(one)
	expectClsact(one, "without the operator's filter", false)

	one.Launch()
	lab.Eventually(t, "loadb1 has the VIP", one.HoldsVIP)
	time.Sleep(time.Second)
	one.Host.Run("tc", "qdisc", "del", "dev", "eth0", "clsact")
	one.Host.Run("tc", "qdisc", "add", "dev", "eth0", "clsact")
	one.Stop()
	expectClsact(one, "the operator has replaced it", true)
}
