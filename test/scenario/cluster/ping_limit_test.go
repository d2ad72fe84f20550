package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The witnesses of a pingLimit. The router is asked by ARP, and the others are behind it.
const (
	limitingWitness = "10.6.0.1"
	steadyWitness   = "10.6.0.2"
	deadWitness     = "10.6.0.3"
)

type pingLimit struct {
	directors int
	rate      string
	others    []string // more witnesses
}

func TestPingLimit(t *testing.T) { pingLimit{directors: 3, rate: "1/s"}.run(t) }

func TestPingLimitInPair(t *testing.T) { pingLimit{directors: 2, rate: "30/min"}.run(t) }

func TestPingLimitBesideOthers(t *testing.T) {
	pingLimit{directors: 3, rate: "1/s", others: []string{outerRouter, steadyWitness, deadWitness}}.run(t)
}

// run watches healthy directors for two minutes. Then the active one gets no answer to any ping.
func (p pingLimit) run(t *testing.T) {
	c := farm.NewCluster(t, p.directors)
	router := c.Net.Host("router", outerRouter+"/24", limitingWitness+"/32", steadyWitness+"/32")
	for _, d := range c.Directors {
		d.Host.Route("default", outerRouter)
	}
	witnesses := append([]string{limitingWitness}, p.others...)
	c.StartWith(func(i int) string {
		return c.Head(i, `witnesses = ["`+strings.Join(witnesses, `", "`)+`"]`) + "[[vip]]\naddress = \"" + farm.VIP4 + "\"\n"
	})
	scenario.DropInput(router, "-d", limitingWitness)
	router.Run("iptables-legacy", "-I", "INPUT", "-d", limitingWitness, "-m", "limit", "--limit", p.rate, "-j", "ACCEPT")

	holder := c.Directors[0]
	moved := func() bool {
		i := slices.IndexFunc(c.Directors, (*farm.Director).HoldsVIP)
		if i < 0 || c.Directors[i] == holder {
			return false
		}
		holder = c.Directors[i]
		return true
	}
	moves := 0
	for range 120 {
		time.Sleep(time.Second)
		if moved() {
			moves++
		}
	}
	if moves > 1 {
		t.Errorf("the VIP moved %d times in two minutes, want at most once", moves)
	}

	scenario.DropInput(router, "-s", holder.Host.Addrs("eth0")[0].Addr().String())
	began := time.Now()
	lab.Within(t, 15*time.Second, "a standby takes over", moved)
	t.Logf("%d moves without a fault; a takeover after %v", moves, time.Since(began).Round(100*time.Millisecond))
}

// TestWitnessAfterOutage: a witness without a limit was unreachable for a moment. That must not delay a later takeover.
func TestWitnessAfterOutage(t *testing.T) {
	c := farm.NewCluster(t, 2)
	router := c.Net.Host("router", outerRouter+"/24", steadyWitness+"/32")
	for _, d := range c.Directors {
		d.Host.Route("default", outerRouter)
	}
	c.StartWith(func(i int) string {
		return c.Head(i, `witnesses = ["`+steadyWitness+`"]`) + "[[vip]]\naddress = \"" + farm.VIP4 + "\"\n"
	})
	router.Run("ip", "addr", "del", steadyWitness+"/32", "dev", "eth0")
	time.Sleep(2 * time.Second)
	router.AddAddr("eth0", steadyWitness+"/32")
	time.Sleep(15 * time.Second)

	active, standby := c.Directors[0], c.Directors[1]
	if !active.HoldsVIP() {
		t.Fatal("the outage has moved the VIP")
	}
	scenario.DropInput(router, "-s", active.Host.Addrs("eth0")[0].Addr().String())
	lab.Within(t, 10*time.Second, "the standby takes over", standby.HoldsVIP)
}
