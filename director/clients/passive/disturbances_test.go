package passive

import (
	"math/rand/v2"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// runDefaultFarm has just started with the default interval, so each server has only its last SYN.
func runDefaultFarm(t *testing.T, n int, first checker.Result) *farm {
	return runFarm(t, n, checkOf(80, checker.DefaultInterval), checker.Up, first)
}

func TestEndOfSilenceNeedsNoBudget(t *testing.T) {
	for name, c := range map[string]struct {
		silence time.Duration
		then    checker.Result
		want    string
	}{
		"short pause":              {time.Second, accepts, ""},
		"long pause":               {8 * time.Second, accepts, ""},
		"reboot":                   {3 * time.Second, refuses, "connection refused"},
		"reboot behind a firewall": {3 * time.Second, silent, "no answer"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := runDefaultFarm(t, 1, silent)
				f.want(t, c.silence, "no answer")
				f.answers(c.then)
				f.do(func() { f.echoes = func() bool { return true } })
				f.want(t, 250*time.Millisecond, c.want)
				f.want(t, 5*time.Second, c.want)
			})
		})
	}
}

func TestPausesStayWithinTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runDefaultFarm(t, 1, accepts)
		random := rand.New(rand.NewPCG(1, 2))
		for range 200 {
			for _, answer := range []checker.Result{silent, accepts} {
				f.answers(answer)
				time.Sleep(time.Duration(random.Int64N(int64(8 * time.Second))))
			}
		}
		f.do(func() {
			if most := mostWithin(f.answered, limitWindow); most != 2 {
				t.Errorf("the server got up to %d SYNs in 30 s, want 2", most)
			}
		})
	})
}

// wantOutdated is about the only failure.
func (f *farm) wantOutdated(t *testing.T, when string, outdated bool) {
	t.Helper()
	if n := len(f.Failures()); n != 1 {
		t.Fatalf("%s: %d failures, want 1", when, n)
	}
	for _, failure := range f.Failures() {
		if failure.Outdated != outdated {
			t.Errorf("%s: outdated is %t, want %t", when, failure.Outdated, outdated)
		}
	}
}

func TestFirstOneBackWithoutBudget(t *testing.T) {
	for _, answer := range []checker.Result{silent, refuses} {
		synctest.Test(t, func(t *testing.T) {
			f := runDefaultFarm(t, 2, silent)
			time.Sleep(4 * time.Second) // too long for a restart
			f.answers(answer)
			time.Sleep(10 * time.Second) // the retransmissions of the last SYN have ended
			check := func() {
				f.do(func() { f.lastCheck.Start = time.Now() })
				time.Sleep(3 * time.Second)
			}
			f.do(func() { f.healthy = netip.MustParseAddr("10.0.0.0") })
			check()
			f.wantOutdated(t, "after the first one has passed its check", true)
			check()
			f.wantOutdated(t, "after the other one has failed a later check", false)
		})
	}
}

func TestFirstOneBackOutdatesOtherFailures(t *testing.T) {
	for name, answer := range map[string]checker.Result{"silent": silent, "refused": refuses} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := runFarm(t, 2, checkOf(80, time.Minute), checker.Up, answer)
				time.Sleep(time.Second)
				<-f.Changed()
				f.do(func() { f.healthy = netip.MustParseAddr("10.0.0.0") })
				<-f.Changed()
				time.Sleep(1900 * time.Millisecond)
				f.wantOutdated(t, "soon after the first one is back", true)
				time.Sleep(300 * time.Millisecond)
				f.wantOutdated(t, "after the other one has failed again", false)
			})
		})
	}
}

// The machine answers pings, and no answer to the SYN arrives.
func TestSilenceCountsOnlyWithoutLoss(t *testing.T) {
	for lostPing, want := range map[int]string{0: "no answer", 10: ""} {
		synctest.Test(t, func(t *testing.T) {
			f := runDefaultFarm(t, 1, silent)
			sent := 0
			f.do(func() {
				f.stalled = true
				f.echoes = func() bool { sent++; return sent != lostPing }
			})
			f.want(t, time.Second, want)
		})
	}
}

func TestLostARPPacketsCostNoSYN(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runDefaultFarm(t, 1, accepts)
		random := rand.New(rand.NewPCG(1, 2))
		lossy := func() checker.Result { return checker.Result{OK: random.Float64() < 0.8*0.8} }
		for range 2 {
			f.do(func() { f.answer = lossy })
			time.Sleep(10 * time.Second)
			f.answers(silent) // until a solicitation gets through
			time.Sleep(500 * time.Millisecond)
		}
		f.do(func() {
			if n := len(f.syns); n != 0 {
				t.Errorf("%d SYNs, want 0", n)
			}
		})
		f.want(t, 1500*time.Millisecond, "no answer")
	})
}
