package facts

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// ownStatus is a Checker with a status for each check.
type ownStatus map[checker.ID]checker.Status

func (ownStatus) Percents() map[checker.ID]uint16               { return nil }
func (c ownStatus) Status(id checker.ID) (checker.Status, bool) { return c[id], true }

func TestStaysDown(t *testing.T) {
	type statuses = [3]checker.Status
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	up := func(since int64) checker.Status { return checker.Status{State: checker.Up, Since: at(since)} }
	checked := func(state checker.State, start int64, ok bool) checker.Status {
		return checker.Status{State: state, Since: at(101), Last: checker.Result{Start: at(start), OK: ok}}
	}
	once, twice := checked(checker.Down, 100, false), checked(checker.Down, 110, false)
	for _, tt := range []struct {
		name, scheduler string
		servers         statuses
		want            bool
	}{
		{"one more check", "sh", statuses{twice, up(1), up(1)}, true},
		{"the scheduler refuses nobody", "wlc", statuses{twice, up(1), up(1)}, false},
		{"the check that took it down", "sh", statuses{once, up(1), up(1)}, false},
		{"it is rising", "sh", statuses{checked(checker.Down, 110, true), up(1), up(1)}, false},
		{"it is up until its next failure", "sh", statuses{checked(checker.Up, 110, false), up(1), up(1)}, false},
		{"all are down", "sh", statuses{twice, {State: checker.Down, Since: at(1)}, twice}, false},
		{"the others have just returned", "sh", statuses{twice, up(100), up(105)}, false},
		{"the second has been up for long", "sh", statuses{twice, up(99), up(105)}, true},
		{"the third has been up for long", "sh", statuses{twice, up(105), up(99)}, true},
	} {
		const file = "[[virtual]]\naddress = '192.0.2.10:80'\npersistence = '5m'\ncheck = { interval = '10s' }\n" +
			"real = ['192.0.2.11', '192.0.2.12', '192.0.2.13']\n"
		cfg, _, err := config.Parse("ipvsd.toml", []byte(file+"scheduler = '"+tt.scheduler+"'"))
		if err != nil {
			t.Fatal(err)
		}
		run, from, checks, v := Running{}.With(cfg), sources(), ownStatus{}, cfg.Virtuals[0]
		pair := func(i int) table.Pair { return table.Pair{Service: v.Service.ServiceKey, Real: v.Reals[i].Addr} }
		for i, status := range tt.servers {
			id := run.Checks[pair(i)]
			checks[id], from.States[id] = status, status.State
		}
		f := New(checks)
		f.Checks = run.Checks
		f.Update(run, from)
		if got := f.Reals[pair(0)].StaysDown; got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}
