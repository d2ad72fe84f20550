package passive

import (
	"testing"
	"testing/synctest"
	"time"
)

// runDoubtfulFarm has a silent port on a machine that answers five pings a second.
func runDoubtfulFarm(t *testing.T, clients load) *farm {
	f := runDefaultFarm(t, 1, accepts)
	f.do(func() { f.clients = &load{} })
	time.Sleep(ownWindow + time.Second)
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
		clients     load
		soon, later string
	}{
		"many short connections hang": {load{streak: briskStreak, unanswered: hangingFrom}, "no answer", "no answer"},
		"few short connections hang":  {load{streak: briskStreak, unanswered: stalledFrom}, "", "no answer"},
		"long connections":            {load{unanswered: hangingFrom}, "", "no answer"},
		"most connections end":        {load{streak: briskStreak, unanswered: hangingFrom, ended: 20}, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := runDoubtfulFarm(t, c.clients)
				f.want(t, 800*time.Millisecond, c.soon)
				f.want(t, 2*time.Second, c.later)
				f.answers(accepts)
				f.want(t, 250*time.Millisecond, "")
			})
		})
	}
}

func TestLateAnswerEndsDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runDoubtfulFarm(t, load{unanswered: hangingFrom})
		f.never(t, 2*time.Second)
		f.answers(accepts)
		f.never(t, time.Minute)
	})
}
