package override

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestSessionsUntil(t *testing.T) {
	drain := func(by string, deadline time.Duration) Request {
		return Request{Wish: Drain, By: by, Deadline: deadline}
	}
	move := Request{Wish: Drain, By: "mover", MoveSessions: true}
	for _, c := range []struct {
		name     string
		change   func(*config.Virtual)
		requests []Request
		want     time.Duration
	}{
		{name: "no deadline", requests: []Request{drain("a", 0)}, want: 10 * time.Minute},
		{name: "a late deadline", requests: []Request{drain("a", time.Hour)}, want: 10 * time.Minute},
		{name: "an early deadline", requests: []Request{drain("a", 4*time.Minute)}, want: 2 * time.Minute},
		{name: "two holders", requests: []Request{drain("a", 4*time.Minute), drain("b", 0)}, want: 2 * time.Minute},
		{name: "move", requests: []Request{move}},
		{name: "one of two holders moves", requests: []Request{move, drain("a", 0)}},
		{name: "the holder who moved has left", requests: []Request{move, drain("a", 0), {Wish: Enable, By: "mover"}}, want: 10 * time.Minute},
		{name: "disable", requests: []Request{{Wish: Disable}}},
		{name: "no persistence", change: func(v *config.Virtual) { v.Service.Timeout = 0 }, requests: []Request{drain("a", 0)}},
		{name: "one writer", change: func(v *config.Virtual) { v.Exclusive = true }, requests: []Request{drain("a", 0)}},
		{name: "dh", change: func(v *config.Virtual) { v.Service.Scheduler = "dh" }, requests: []Request{drain("a", 0)}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, began := sharedManager(t), time.Now()
				v := &m.base.Virtuals[0]
				v.Service.Timeout = 600
				if c.change != nil {
					c.change(v)
				}
				for _, r := range c.requests {
					r.Real = "10.0.0.1"
					run(t, m, r, "lb1")
				}
				causes, _ := inEffect(m.base, m.set, nil, time.Now(), nil)
				until := causes[table.Pair{Service: v.Service.ServiceKey, Real: v.Reals[0].Addr}].SessionsUntil
				if got := max(until.Sub(began), 0).Round(time.Second); got != c.want {
					t.Errorf("sessions stay for %v, want %v", got, c.want)
				}
			})
		})
	}
}

// A director of 0.12 drops the field, and sends the record back.
func TestMoveSessionsSurvivesMerge(t *testing.T) {
	m := sharedManager(t)
	_, records := run(t, m, Request{Wish: Drain, Real: "10.0.0.1", MoveSessions: true}, "lb1")
	var stored Override
	if err := json.Unmarshal(encode(records[0]), &stored); err != nil || !stored.MoveSessions {
		t.Fatalf("after storing: %+v, error %v", stored, err)
	}
	echo := stored
	echo.MoveSessions = false
	if echo.newer(stored) || !stored.newer(echo) {
		t.Error("the record without the field wins")
	}
}

func TestDrainWaitsForSessions(t *testing.T) {
	var p drainProgress
	now := time.Now()
	for range 10 {
		now = now.Add(time.Minute)
		if p.update(table.Counters{}, false, true, true, now) {
			t.Fatal("the drain is over while sessions stay")
		}
	}
	if !p.update(table.Counters{}, false, true, false, now) {
		t.Error("the drain has not ended, although no session or connection is left")
	}
}
