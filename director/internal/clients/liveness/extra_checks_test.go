package liveness

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// spendAll returns how many additional checks the only real server gets, up to 10. Two virtual services share each.
func (f *farm) spendAll(t *testing.T) (n int) {
	r := f.input.Load().Config.Virtuals[0].Reals[0]
	reals := map[table.Pair]config.Real{{Real: r.Addr}: r, {Service: table.ServiceKey{FWMark: 1}, Real: r.Addr}: r}
	for n < 10 && len(f.Spend(t.Context(), reals)) == len(reals) {
		n++
	}
	return n
}

func TestBudgetOfAdditionalChecks(t *testing.T) {
	ping := checker.Spec{Type: checker.Ping, Target: netip.MustParseAddrPort("10.0.0.0:0"), Interval: checker.DefaultInterval}
	for _, tt := range []struct {
		name       string
		check      checker.Spec
		onlyChecks bool
		want       int
	}{
		{"default", checkOf(80, checker.DefaultInterval), false, 2},
		{"every 8 s", checkOf(80, 8*time.Second), false, 1},
		{"every 7 s", checkOf(80, 7*time.Second), false, 0},
		{"no limit can exist", checkOf(80, 2*time.Second), false, 10},
		{"another port", checkOf(8080, 8*time.Second), false, 1},
		{"no passive checks", checkOf(80, checker.DefaultInterval), true, 2},
		{"no connection", ping, false, 10},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := runFarm(t, 1, tt.check, checker.Up, accepts)
				f.do(func() { f.clients = &load{} })
				in := *f.input.Load()
				in.Config = new(*in.Config)
				if tt.onlyChecks {
					in.Config.Director.OnlyChecks = true
				}
				f.Set(in)
				for range 2 {
					time.Sleep(ownWindow + time.Second)
					if got := f.spendAll(t); got != tt.want {
						t.Errorf("got %d additional checks, want %d", got, tt.want)
					}
				}
			})
		})
	}
}

func TestAdditionalChecksLeaveFewerSYNs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runFarm(t, 1, checkOf(80, checker.DefaultInterval), checker.Up, refuses)
		f.do(func() { f.clients = &load{} })
		time.Sleep(ownWindow + time.Second)
		f.spendAll(t)
		f.do(func() { f.clients = &load{streak: briskStreak, unanswered: stalledFrom} })
		f.never(t, limitWindow)
		f.want(t, 2*time.Second, "connection refused")
	})
}
