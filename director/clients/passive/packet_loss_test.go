package passive

import (
	"testing"
	"testing/synctest"
	"time"
)

// runFarmWithLimitedPings has a silent port on a machine that answers five pings a second.
func runFarmWithLimitedPings(t *testing.T, clients connStats) *farm {
	f := runDefaultFarm(t, 1, accepts)
	f.do(func() { f.clients = &connStats{} })
	time.Sleep(budgetWindow + time.Second)
	var last time.Time
	f.answers(silent)
	f.do(func() {
		f.clients = &clients
		f.echoes = func() bool {
			if time.Since(last) < 200*time.Millisecond {
				return false
			}
			last = time.Now()
			return true
		}
	})
	return f
}

func TestSilentPortWithLimitedPings(t *testing.T) {
	for name, c := range map[string]struct {
		clients     connStats
		soon, later string
	}{
		"many short connections hang": {connStats{completed: shortLivedFrom, unanswered: hangingFrom}, "no answer", "no answer"},
		"few short connections hang":  {connStats{completed: shortLivedFrom, unanswered: stalledFrom}, "", "no answer"},
		"one connection ends":         {connStats{completed: shortLivedFrom, unanswered: hangingFrom, ended: 1}, "", "no answer"},
		"long connections":            {connStats{unanswered: hangingFrom}, "", "no answer"},
		"most connections end":        {connStats{completed: shortLivedFrom, unanswered: hangingFrom, ended: 20}, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := runFarmWithLimitedPings(t, c.clients)
				f.want(t, 800*time.Millisecond, c.soon)
				f.want(t, 2*time.Second, c.later)
				f.answers(accepts)
				f.want(t, 250*time.Millisecond, "")
			})
		})
	}
}

func TestLateAnswerPreventsFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runFarmWithLimitedPings(t, connStats{unanswered: hangingFrom})
		f.never(t, 2*time.Second)
		f.answers(accepts)
		f.never(t, time.Minute)
	})
}
