package cluster

import (
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestRestartWithoutMajority: the active one of three directors restarts behind a new firewall that drops its messages.
// It can't adopt the VIP, so the others must not wait for it.
func TestRestartWithoutMajority(t *testing.T) {
	c := farm.NewCluster(t, 3)
	c.StartAll("")
	active := c.Directors[0]
	load := c.Client.Load("http://" + farm.VIP4 + "/")

	active.StopWith(syscall.SIGUSR2, 10*time.Second)
	active.Host.Run("iptables", "-I", "OUTPUT", "-m", "iprange", "--dst-range", "192.168.0.112-192.168.0.113", "-j", "DROP")
	active.Launch()
	time.Sleep(15 * time.Second)

	report := load.Stop()
	t.Log(report)
	if got, want := report.Outage.Duration(), 1500*time.Millisecond; got > want {
		t.Errorf("the outage lasted %v, want at most %v", got, want)
	}
	if !c.Directors[1].HoldsVIP() {
		t.Error("loadb2 has not taken over")
	}
}

// TestRestartBeforeNewDirectors: a director that was alone restarts with a file for three, before the others run.
// Its VIP has a long lifetime, and serves until they can vote.
func TestRestartBeforeNewDirectors(t *testing.T) {
	c := farm.NewCluster(t, 3)
	first := c.Directors[0]
	first.Start(c.File(0, `quorum = "none"`))
	lab.Eventually(t, "loadb1 has the VIP", first.HoldsVIP)
	load := c.Client.Load("http://" + farm.VIP4 + "/")

	first.StopWith(syscall.SIGUSR2, 10*time.Second)
	first.Start(c.File(0, ""))
	time.Sleep(10 * time.Second)
	c.Directors[1].Start(c.File(1, ""))
	c.Directors[2].Start(c.File(2, ""))
	c.AwaitHolder(first.Name)

	scenario.NoneFailed(t, load.Stop())
}
