package passive

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
)

// restart lets all servers refuse their clients for a while.
func (f *farm) restart(t *testing.T, lasts time.Duration) {
	t.Helper()
	f.answers(refuses)
	f.do(func() { f.clients = &connStats{completed: shortLivedFrom, unanswered: stalledFrom} })
	f.want(t, lasts, "connection refused")
	f.answers(accepts)
	f.do(func() { f.clients = &connStats{} })
}

func TestServerThatKeepsItsWeightKeepsItsLastSYN(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runDefaultFarm(t, 1, accepts)
		f.do(func() { f.clients = &connStats{} })
		in := *f.input.Load()
		persistent := in.Config.Virtuals[0]
		persistent.Service.Timeout = 300
		in.Config = &config.Config{Virtuals: []config.Virtual{persistent}}
		f.Set(in)
		time.Sleep(budgetWindow)
		f.restart(t, 5*time.Second)
		f.do(func() {
			if got := len(f.syns); got != 1 {
				t.Errorf("%d SYNs, want 1", got)
			}
		})
	})
}

func TestShortRestartOfManyPorts(t *testing.T) {
	for _, interval := range []time.Duration{2 * time.Second, checker.DefaultInterval, time.Minute, time.Hour} {
		t.Run(interval.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := runFarm(t, 10, checkOf(80, interval), checker.Up, accepts)
				f.do(func() { f.clients = &connStats{} })
				time.Sleep(budgetWindow)
				for range 3 {
					f.restart(t, time.Second)
					f.want(t, 800*time.Millisecond, "")
					time.Sleep(budgetWindow)
				}
			})
		})
	}
}

// The last server has just failed.
func TestEarlierFailureIsRetried(t *testing.T) {
	type outcome struct{ getsSYN, readmitted bool }
	nothing, syn, readmitted := outcome{}, outcome{getsSYN: true}, outcome{readmitted: true}
	for servers, want := range map[string]outcome{
		"refused=9, refused": syn,
		"refused=1, refused": nothing,
		"silent=9, refused":  nothing,

		"refused=9 budget=0 check-passed, refused":                            readmitted,
		"refused=9 budget=0 check-refused, refused":                           readmitted,
		"refused=9 budget=0, refused":                                         nothing, // its check got no answer
		"refused=9 budget=0 check-passed readmitted, refused":                 nothing,
		"refused=9 budget=0 check-passed, clients, clients, refused":          readmitted,
		"refused=9 budget=0 check-passed, clients, clients, clients, refused": nothing,
	} {
		withServers(t, servers, func(t *testing.T, f *farm, s *server) {
			f.retryEarlierFailures(f.all[len(f.all)-1], testNow)
			if got := (outcome{s.nextTry == testNow, s.outdatedAt == testNow}); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

func TestCountPool(t *testing.T) {
	type pool struct{ serving, idle, failed int }
	for servers, want := range map[string]pool{
		"clients, serving, refused":  {1, 1, 1},
		"clients, clients elsewhere": {serving: 1},
		"clients down":               {failed: 1},
		"refused outdated clients":   {failed: 1},
		"refused readmitted clients": {serving: 1},
	} {
		withServers(t, servers, func(t *testing.T, f *farm, s *server) {
			var got pool
			if got.serving, got.idle, got.failed = f.countPool(s); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}
