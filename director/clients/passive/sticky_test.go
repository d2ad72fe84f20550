package passive

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
)

// One of two real servers refuses its clients.
func TestAdditionalCheckForSessions(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*Input, *config.Virtual)
		both   bool
		want   time.Duration // the earliest time of the check; 0: there is none
	}{
		{name: "a crash", want: shortRestart},
		{name: "both fail", both: true},
		{name: "fall = 2", change: func(_ *Input, v *config.Virtual) { v.Reals[0].Fall = 2 }, want: 10 * time.Second},
		{name: "no persistence", change: func(_ *Input, v *config.Virtual) { v.Service.Timeout = 0 }},
		{name: "a mark with HTTP/3", change: func(_ *Input, v *config.Virtual) { v.HTTP3, v.QuiescentDefault = true, true }},
		{name: "not quiescent", change: func(_ *Input, v *config.Virtual) { v.Quiescent = false }},
		{name: "one writer", change: func(_ *Input, v *config.Virtual) { v.Exclusive = true }},
		{name: "dh", change: func(_ *Input, v *config.Virtual) { v.Service.Scheduler = "dh" }},
		{name: "a read-only sysctl", change: func(in *Input, _ *config.Virtual) { in.KeepsSessions = false }},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := runDefaultFarm(t, 2, accepts)
				f.do(func() {
					f.clients = &connStats{}
					if !c.both {
						f.healthy = netip.MustParseAddr("10.0.0.1")
					}
				})
				in := *f.input.Load()
				v := in.Config.Virtuals[0]
				v.Service.Timeout, v.Quiescent, v.Reals, in.KeepsSessions = 300, true, slices.Clone(v.Reals), true
				if c.change != nil {
					c.change(&in, &v)
				}
				in.Config = &config.Config{Virtuals: []config.Virtual{v}}
				f.Set(in)
				time.Sleep(budgetWindow)
				began := time.Now()
				f.restart(t, time.Minute)
				time.Sleep(budgetWindow)
				f.do(func() {
					var got []time.Duration
					for _, at := range f.confirmed {
						got = append(got, at.Sub(began))
					}
					inTime := len(got) == 1 && got[0] >= c.want && got[0] < c.want+time.Second
					if c.want == 0 && got != nil || c.want > 0 && !inTime {
						t.Errorf("additional checks after %v, want %v (0: none)", got, c.want)
					}
				})
			})
		})
	}
}

func TestAdditionalCheckIsSkipped(t *testing.T) {
	for servers, want := range map[string]int{
		"refused=3 sticky budget=1, clients": 1,
		"refused=3 sticky budget=0, clients": 0,
		"refused=3 sticky down, clients":     0,
	} {
		withServers(t, servers, func(t *testing.T, f *farm, s *server) {
			f.checkForStickySessions(t.Context(), s, testNow)
			if got := len(f.confirmed); got != want {
				t.Errorf("got %d checks, want %d", got, want)
			}
		})
	}
}
