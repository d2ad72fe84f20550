package decide

import (
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/pool"
	"github.com/ipvsd/ipvsd/director/table"
)

// lendsFlag decides, and gives the kernel the resulting flags.
func (f *farm) lendsFlag() bool {
	held := f.have.State[web]
	held.Service = f.decide().Entry.Service
	f.have.State[web] = held
	return held.Service.Flags&table.Sched1 != 0
}

func (f *farm) setStaysDown(n int, stays bool) {
	f.Reals.Change(server(n), func(r *RealServer) { r.StaysDown = stays })
}

func TestDeadServerLendsFallbackFlag(t *testing.T) {
	for settings, want := range map[string]bool{
		"sh":                     true,
		"mh":                     true,
		"sh no-sysctl":           true,
		"sh cluster":             true,
		"mh cluster held-by-all": true,
		"mh cluster no-sysctl":   true,
		"mh cluster":             false,
		"dh":                     false,
		"":                       false,
		"sh ldirectord":          false,
		"sh not-quiescent":       false,
	} {
		f := newFarm(t, "persistent "+settings, "down, up")
		if f.lendsFlag() {
			t.Errorf("%s: one failed check lends the flag", settings)
		}
		f.setStaysDown(1, true)
		if got := f.lendsFlag(); got != want {
			t.Errorf("%s: the flag is %t, want %t", settings, got, want)
		}
	}
}

func TestOwnFallbackFlagIsNotLent(t *testing.T) {
	f := newFarm(t, "sh persistent hash-fallback", "down, up")
	f.setStaysDown(1, true)
	if got, want := f.decide().WhyEntry, "in the configuration"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLentFlagKeepsTheHashedList(t *testing.T) {
	for _, settings := range []string{"sh cluster", "mh cluster", "mh cluster held-by-all"} {
		f := newFarm(t, "persistent "+settings, "down, up, up backup")
		want := f.decide().Entry.Hashed
		f.setStaysDown(1, true)
		if got := f.decide().Entry.Hashed; !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", settings, got, want)
		}
	}
}

func TestKernelKeepsLentFlag(t *testing.T) {
	for reals, want := range map[string]bool{
		"down, up":                     true,
		"new adopted=0, new adopted=5": true,
		"up, new adopted=5":            false,
		"up, up":                       false,
		"up weight=0, up":              false,
		"down, down":                   false,
	} {
		f := newFarm(t, "sh persistent", reals)
		held := f.have.State[web]
		held.Service.Flags = table.Sched1
		f.have.State[web] = held
		if got := f.lendsFlag(); got != want {
			t.Errorf("%s: the flag is %t, want %t", reals, got, want)
		}
	}
}

func TestDampedServerKeepsLentFlag(t *testing.T) {
	f := newFarm(t, "sh persistent", "up, up")
	f.v.Pool.Damping = pool.Damping{MaxFailures: 1, Within: time.Hour, StableTime: time.Hour}
	for _, verdict := range []checker.State{checker.Up, checker.Down, checker.Up, checker.Down, checker.Up} {
		f.now = f.now.Add(time.Minute)
		f.Verdicts[config.CheckID(server(1))] = verdict
		f.setStaysDown(1, verdict == checker.Down)
		f.lendsFlag()
	}
	if !f.lendsFlag() {
		t.Errorf("the flag is gone, want it for %+v", f.Last.Reason(server(1)))
	}
}

func TestFlagForSorryServerEndsWithTheOutage(t *testing.T) {
	f := newFarm(t, "sh persistent", "down, down, fallback")
	if !f.lendsFlag() {
		t.Error("the sorry server serves without the flag")
	}
	f.Verdicts[config.CheckID(server(2))] = checker.Up
	if f.lendsFlag() {
		t.Error("the first server that is back gets the users of the other one")
	}
}
