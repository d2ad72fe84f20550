package facts

import (
	"fmt"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// sameStatus is a Checker whose checks all have one status.
type sameStatus struct {
	status   checker.Status
	percents map[checker.ID]uint16
}

func (c sameStatus) Percents() map[checker.ID]uint16          { return c.percents }
func (c sameStatus) Status(checker.ID) (checker.Status, bool) { return c.status, true }

// sources are those of a single director that knows nothing.
func sources() Sources {
	return Sources{
		Now: time.Now(), States: map[checker.ID]checker.State{},
		Holds: func(table.ServiceKey) bool { return true }, SessionsMove: func() bool { return false },
	}
}

func TestWhyDown(t *testing.T) {
	const (
		page     = "[[virtual.check]]\ntype = 'http'\n"
		database = "[[virtual.check]]\ntype = 'mysql'\n"
		agent    = "[[virtual.check]]\ntype = 'agent'\nport = 9999\n"
	)
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	refused := checker.Result{Refused: true, Start: at(10)}
	gone := checker.Result{Refused: true, NoAnswer: true, Start: at(10)}
	up, down := checker.Status{State: checker.Up}, checker.Status{State: checker.Down}
	stopped := checker.Status{State: checker.Down, AgentStopped: true}
	closedPort := checker.Status{State: checker.Down, Last: checker.Result{PortClosed: true}}
	refusedOnce := checker.Status{State: checker.Down, Last: refused, Streak: -1, Since: at(11), Good: 1}
	badCert := func(state checker.State, last checker.Result) checker.Status {
		return checker.Status{State: state, Last: last, LastFailure: &checker.Result{BadCert: true}}
	}
	expired := badCert(checker.Down, checker.Result{BadCert: true})
	both := func(percent uint16, checks ...checker.Status) checker.Status {
		return checker.Status{Since: at(11), Percent: percent, Checks: checks}
	}
	for _, tt := range []struct {
		name, checks string
		status       checker.Status
		want         decide.Observed
	}{
		{"one refusal", page, checker.Status{Last: refused, Streak: -1, Since: at(11), Good: 1}, decide.Observed{Restarting: true}},
		{"two refusals", page, checker.Status{Last: refused, Streak: -2, Since: at(11), Good: 1}, decide.Observed{}},
		{"it was never up", page, checker.Status{Last: refused, Streak: -1, Since: at(11)}, decide.Observed{}},
		{"it was down already", page, checker.Status{Last: refused, Streak: -1, Since: at(5), Good: 1}, decide.Observed{}},
		{"its machine is gone", page, checker.Status{Last: gone, Streak: -1, Since: at(11), Good: 1}, decide.Observed{}},
		{"two ports refuse once", page + page, both(100, refusedOnce, refusedOnce), decide.Observed{Restarting: true}},
		{"one of them is back", page + page, both(100, up, refusedOnce), decide.Observed{Restarting: true}},
		{"the other one stays down", page + page, both(100, refusedOnce, down), decide.Observed{}},

		{"a closed UDP port", "", checker.Status{Last: checker.Result{PortClosed: true}}, decide.Observed{PortClosed: true}},
		{"the same beside a good check", page + page, both(100, closedPort, up), decide.Observed{PortClosed: true}},
		{"the same beside a failed check", page + page, both(100, closedPort, down), decide.Observed{}},

		{"a bad certificate", page, expired, decide.Observed{BadCert: true}},
		{"then a void result", page, badCert(checker.Down, checker.Result{Void: true}), decide.Observed{BadCert: true}},
		{"renewed, before rise", page, badCert(checker.Down, checker.Result{OK: true}), decide.Observed{BadCert: true}},
		{"the page fails, too", page, checker.Status{State: checker.Down, LastFailure: &checker.Result{}}, decide.Observed{}},
		{"it and a good check", page + page, both(100, up, expired), decide.Observed{BadCert: true}},
		{"it and a failed check", page + page, both(100, expired, down), decide.Observed{}},
		{"it and no verdict", page + page, both(100, expired, checker.Status{}), decide.Observed{}},
		{"all checks are newer than the verdict", page + page, both(0, up, up), decide.Observed{}},
		{"renewed after the verdict", page, badCert(checker.Up, checker.Result{OK: true}), decide.Observed{BadCert: true}},

		{"a stopped agent", page + agent, both(100, up, stopped), decide.Observed{AgentSilent: at(11)}},
		{"the agent says down", page + agent, both(100, up, down), decide.Observed{}},
		{"the agent had asked for a drain", page + agent, both(0, up, stopped), decide.Observed{}},
		{"the page fails, too", page + agent, both(100, down, stopped), decide.Observed{}},
		{"a database", database + agent, both(100, up, stopped), decide.Observed{}},
		{"only an agent", agent, both(100, stopped), decide.Observed{}},
	} {
		const file = "[[virtual]]\naddress = '192.0.2.10:80'\nquiescent = true\nreal = ['192.0.2.11']\n"
		cfg, _, err := config.Parse("ipvsd.toml", []byte(file+tt.checks))
		if err != nil {
			t.Fatal(err)
		}
		run, from := Running{}.With(cfg), sources()
		pair := table.Pair{Service: cfg.Virtuals[0].Service.ServiceKey, Real: cfg.Virtuals[0].Reals[0].Addr}
		f := New(sameStatus{status: tt.status})
		f.Checks = run.Checks

		from.States[run.Checks[pair]] = checker.Down
		f.Update(run, from)
		if got := f.Reals[pair].Observed; got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}

		from.States[run.Checks[pair]] = checker.Up
		f.Update(run, from)
		if len(f.Reals) > 0 {
			t.Errorf("%s: a real server that is up again has the facts %+v", tt.name, f.Reals[pair])
		}
	}
}

// When a network fails, thousands of servers go down over many rounds.
func TestDownServersMakeNoGarbage(t *testing.T) {
	const servers = 200
	file := "[[virtual]]\naddress = '192.0.2.10:80'\n"
	for i := range servers {
		file += fmt.Sprintf("[[virtual.real]]\naddress = '198.51.100.%d'\n", i+1)
	}
	cfg, _, err := config.Parse("ipvsd.toml", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	run, from := Running{}.With(cfg), sources()
	for _, id := range run.Checks {
		from.States[id] = checker.Down
	}
	f := New(sameStatus{})
	f.Checks = run.Checks
	if n := testing.AllocsPerRun(3, func() { f.Update(run, from) }); n > servers/4 {
		t.Errorf("an update without news allocates %.0f times for %d servers", n, servers)
	}
}
