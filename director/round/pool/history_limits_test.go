package pool_test

import (
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/round/pool"
)

func TestWhichPoliciesRemember(t *testing.T) {
	for p, want := range map[pool.Policy]bool{
		{MinUp: 2}:                              false,
		{SlowStart: sec}:                        true,
		{FailOpen: pool.FailOpen{Percent: 1}}:   true,
		{Damping: pool.Damping{MaxFailures: 1}}: true,
	} {
		if p.Remembers() != want {
			t.Errorf("%+v: want %v", p, want)
		}
	}
}

func TestRefusesConnections(t *testing.T) {
	for last, want := range map[checker.Result]bool{{Refused: true}: true, {NoAnswer: true}: false, {OK: true, Refused: true}: false} {
		if pool.RefusesConnections(checker.Status{Last: last}) != want {
			t.Errorf("%+v: want %v", last, want)
		}
	}
}

func TestFailuresThatStartNoFailOpen(t *testing.T) {
	open := pool.Policy{FailOpen: pool.FailOpen{Percent: 50, Within: 30 * sec, Hold: 5 * sec}}
	t.Run("those of the last period", func(t *testing.T) {
		c := newCourse(t, open)
		c.is(0, "up, up", "1 1")
		c.is(sec, "down, down", "1 1")
		c.is(5*sec, "down, down", "0x 0x fallback")
		c.is(sec, "down, down", "0x 0x fallback")
	})
	t.Run("that of a server with an override", func(t *testing.T) {
		c := newCourse(t, open)
		c.is(0, "up, up", "1 1")
		c.is(sec, "down, up", "0x 1")
		c.is(sec, "barred down, down", "0 0x fallback")
	})
}

func TestNextIsEndOfDamping(t *testing.T) {
	c := newCourse(t, pool.Policy{Damping: pool.Damping{MaxFailures: 1, Within: 60 * sec, StableTime: 30 * sec}})
	for range 2 {
		c.is(sec, "up, up", "1 1")
		c.is(sec, "down, up", "0x 1")
	}
	if next := c.memory.Next(c.rules.Policy, c.now).Sub(c.now); next != 30*sec {
		t.Errorf("next in %s, want 30s", next)
	}
}
