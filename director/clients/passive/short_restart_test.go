package passive

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// clientModel simulates the clients of one server, as the kernel counts them.
type clientModel struct {
	nat      bool
	page     time.Duration // how long a connection lasts
	perRound int

	dead   bool
	counts counts
	ends   []time.Time // of the open connections
	failed int
}

// visit does what kernelTraffic does in one round, and reports whether the server is suspect.
func (c *clientModel) visit(s *server) bool {
	now := time.Now()
	for len(c.ends) > 0 && (c.dead || !c.ends[0].After(now)) {
		c.ends = c.ends[1:]
		c.counts.active--
		c.counts.inactive++
	}
	arrivals := 0
	if s.failure == nil || s.failure.Readmitted {
		arrivals = c.perRound
	}
	resets := c.dead && c.nat && arrivals > 0
	if resets {
		c.counts.inactive += int32(arrivals)
	} else {
		c.counts.active += int32(arrivals)
	}
	if c.dead {
		c.failed += arrivals
	} else {
		c.ends = append(c.ends, slices.Repeat([]time.Time{now.Add(c.page)}, arrivals)...)
	}
	suspicious := s.conns.update(c.counts)
	if resets {
		s.conns.addRefusal()
	}
	return suspicious || resets
}

// runWithClients watches a server whose checks never run, so that they can't end a suspension.
func runWithClients(t *testing.T, interval time.Duration, c clientModel) *farm {
	f := runFarm(t, 1, checkOf(80, interval), checker.Up, accepts)
	f.do(func() {
		f.lastCheck = checker.Result{OK: true, Start: time.Now().Add(-time.Second)}
		f.model = &c
	})
	return f
}

func (f *farm) setDead(dead bool) {
	f.do(func() {
		f.model.dead = dead
		f.answer = func() checker.Result { return accepts }
		if dead {
			f.answer = func() checker.Result { return refuses }
		}
	})
}

func (f *farm) isSuspended() bool {
	synctest.Wait()
	for _, failure := range f.Failures() {
		return !failure.Readmitted
	}
	return false
}

var clientModels = []clientModel{
	{page: 10 * time.Millisecond, perRound: 1},
	{page: 100 * time.Millisecond, perRound: 3},
	{page: 250 * time.Millisecond, perRound: 3},
	{nat: true, page: 10 * time.Millisecond, perRound: 6},
	{nat: true, page: 250 * time.Millisecond, perRound: 1},
}

func TestShortRestartAtAnyMoment(t *testing.T) {
	for _, seconds := range []time.Duration{2, 5, 600} {
		for _, c := range clientModels {
			t.Run(fmt.Sprintf("every %d s, nat %t, pages of %v", seconds, c.nat, c.page), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { restartOften(t, seconds*time.Second, c) })
			})
		}
	}
}

// restartOften restarts a server after pauses that meet every state of its budget.
func restartOften(t *testing.T, interval time.Duration, c clientModel) {
	f := runWithClients(t, interval, c)
	suspensions := 0
	for i, pause := range []time.Duration{1, 0, 7, 29, 0, 3, 13, 33, 1, 23, 31, 0} {
		time.Sleep(pause * time.Second)
		lasts := time.Duration(330+i%3*320) * time.Millisecond
		f.setDead(true)
		time.Sleep(lasts)
		f.setDead(false)
		if f.isSuspended() {
			suspensions++
		}
		time.Sleep(2 * time.Second)
		for range 10 {
			if f.isSuspended() {
				t.Fatalf("restart %d of %v: the server is still suspended", i, lasts)
			}
			time.Sleep(shortPause)
		}
	}
	if suspensions == 0 {
		t.Error("no restart was noticed")
	}
	f.do(func() {
		if got, most := mostWithin(f.syns, limitWindow), attemptsPerWindow(runsPerWindow(interval)); got > most && interval <= rareInterval {
			t.Errorf("got %d SYNs in 30 s, want at most %d", got, most)
		}
	})
}

// TestShortRestartWithFullBudget has intervals that leave at least two SYNs, and slow pages that must not use them up.
func TestShortRestartWithFullBudget(t *testing.T) {
	for _, seconds := range []time.Duration{10, 15, 20, 60} {
		for _, c := range clientModels {
			synctest.Test(t, func(t *testing.T) {
				f := runWithClients(t, seconds*time.Second, c)
				time.Sleep(budgetWindow + 5*time.Second)
				f.setDead(true)
				time.Sleep(900 * time.Millisecond)
				f.setDead(false)
				if !f.isSuspended() {
					t.Errorf("every %d s, %+v: the restart wasn't noticed", seconds, c)
				}
				time.Sleep(2 * time.Second)
				if f.isSuspended() {
					t.Errorf("every %d s, %+v: the server is still suspended", seconds, c)
				}
			})
		}
	}
}

// TestDeathBeforeFirstClient: no connection has ever ended, so the clients look like long connections.
func TestDeathBeforeFirstClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runWithClients(t, checker.DefaultInterval, clientModel{})
		time.Sleep(budgetWindow + 5*time.Second)
		f.setDead(true)
		f.do(func() { f.model.perRound = 1 })
		time.Sleep(5 * shortPause)
		if !f.isSuspended() {
			t.Error("the server isn't suspended")
		}
	})
}

// TestOnlyOneClientHangs has wlc, which sends a dead server no second client. A slow page must not cost its SYN.
func TestOnlyOneClientHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runWithClients(t, checker.DefaultInterval, clientModel{page: 10 * time.Millisecond, perRound: 1})
		oneClient := func(page time.Duration) {
			f.do(func() { f.model.page, f.model.perRound = page, 1 })
			time.Sleep(shortPause)
			f.do(func() { f.model.perRound = 0 })
		}
		time.Sleep(budgetWindow + 5*time.Second + shortPause/2)
		oneClient(0)
		time.Sleep(time.Second)
		oneClient(600 * time.Millisecond)
		time.Sleep(time.Second)
		f.setDead(true)
		oneClient(0)
		time.Sleep(900 * time.Millisecond)
		if !f.isSuspended() {
			t.Error("the server isn't suspended before its client repeats the SYN")
		}
		f.do(func() {
			if len(f.syns) != 1 {
				t.Errorf("got %d SYNs, want 1", len(f.syns))
			}
		})
	})
}

func TestDeadServerGetsNoClients(t *testing.T) {
	for _, c := range clientModels {
		synctest.Test(t, func(t *testing.T) {
			f := runWithClients(t, 8*time.Second, c) // one SYN
			time.Sleep(budgetWindow + 5*time.Second)
			f.setDead(true)
			time.Sleep(time.Second)
			if !f.isSuspended() {
				t.Fatalf("%+v: the server isn't suspended", c)
			}
			f.do(func() { f.model.failed = 0 })
			time.Sleep(5 * time.Minute)
			f.do(func() {
				if got := f.model.failed; got > 0 {
					t.Errorf("%+v: %d more requests failed", c, got)
				}
			})
		})
	}
}

func TestServerThatIsDownWaitsForItsChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runFarm(t, 1, checkOf(80, 8*time.Second), checker.Down, accepts)
		f.do(func() {
			f.lastCheck = refuses
			f.clients = &connStats{}
		})
		time.Sleep(budgetWindow + time.Second)
		f.restart(t, time.Second)
		time.Sleep(2 * time.Second)
		if !f.isSuspended() {
			t.Error("the server was readmitted")
		}
	})
}
