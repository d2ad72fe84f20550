package facts

import (
	"cmp"
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestVanished(t *testing.T) {
	const never = -1
	for _, tt := range []struct {
		name, keys                       string
		answers, resolved, ldirectord    bool
		holdsFrom, otherUpFrom, interval int // seconds, like want
		want                             int
	}{
		{name: "a dead machine", want: 75},
		{name: "rare checks", interval: 120, want: 120},
		{name: "a closed port", answers: true, want: never},
		{name: "a firewall, or a router in between", resolved: true, want: never},
		{name: "a standby that takes over", holdsFrom: 120, want: 120},
		{name: "all were away", otherUpFrom: 101, want: 176},
		{name: "an ldirectord.cf", ldirectord: true, want: never},
		{name: "quiescent is written", keys: "quiescent = true", want: never},
		{name: "sticky sessions", keys: "persistence = '5m'", want: never},
		{name: "a hash scheduler", keys: "scheduler = 'mh'", want: never},
		{name: "one writer", keys: "exclusive = true", want: never},
	} {
		const file = "[[virtual]]\naddress = '192.0.2.10:80'\nreal = ['192.0.2.11', '192.0.2.12']\n"
		cfg, _, err := config.Parse("ipvsd.toml", []byte(file+tt.keys))
		if err != nil {
			t.Fatal(err)
		}
		if tt.ldirectord {
			cfg.Traits.KeepsVanished = true
		}
		run, v := Running{}.With(cfg), cfg.Virtuals[0]
		dead := table.Pair{Service: v.Service.ServiceKey, Real: v.Reals[0].Addr}
		other := table.Pair{Service: v.Service.ServiceKey, Real: v.Reals[1].Addr}
		f := New(nil)
		f.unresolved = func() map[netip.Addr]bool { return map[netip.Addr]bool{dead.Real.Addr(): !tt.resolved} }
		f.Checks = run.Checks
		from := sources()
		from.States[run.Checks[dead]] = checker.Down

		got, events := never, 0
		for second := range 200 {
			if second == tt.otherUpFrom {
				from.States[run.Checks[other]] = checker.Up
				f.Verdicts[run.Checks[other]] = checker.Up
			}
			from.Now = time.Unix(int64(second), 0)
			from.Holds = func(table.ServiceKey) bool { return second >= tt.holdsFrom }
			checked := time.Unix(int64(second-second%cmp.Or(tt.interval, 10)), 0)
			f.Checker = sameStatus{status: checker.Status{Last: checker.Result{NoAnswer: !tt.answers, Start: checked}}}
			f.Last = decide.Table(cfg, &f.Facts, table.Have{}, from.Now, nil)
			events += len(f.Update(run, from).Events)
			if f.Reals[dead].Silence.Vanished && got == never {
				got = second
			}
		}
		if got != tt.want {
			t.Errorf("%s: removed at second %d, want %d", tt.name, got, tt.want)
		}
		if got != never && events != 1 {
			t.Errorf("%s: %d events, want 1", tt.name, events)
		}
	}
}
