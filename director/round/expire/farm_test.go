package expire

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/table"
)

// testFarm is one virtual service with the real servers a, b and c. All have weight, and pass their checks.
type testFarm struct {
	run      facts.Running
	facts    decide.Facts
	virtual  *config.Virtual
	service  *decide.Service
	statuses map[checker.ID]checker.Status
	a, b, c  table.Pair
}

func newTestFarm(t *testing.T, settings string) *testFarm {
	t.Helper()
	text := "[[virtual]]\nname = 'web'\nreal = ['10.0.0.1', '10.0.0.2', '10.0.0.3']\n" + settings
	cfg, _, err := config.Parse("ipvsd.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	cfg.Director.StateDir = ""
	f := &testFarm{virtual: &cfg.Virtuals[0], statuses: map[checker.ID]checker.Status{}}
	key, checks := f.virtual.Service.ServiceKey, map[table.Pair]checker.ID{}
	f.service = &decide.Service{
		Wanted: true, Entry: table.Entry{Service: f.virtual.Service, Reals: map[netip.AddrPort]table.Real{}},
		Reasons: map[netip.AddrPort]*decide.Reason{},
	}
	for i, p := range []*table.Pair{&f.a, &f.b, &f.c} {
		r := f.virtual.Reals[i]
		*p = table.Pair{Service: key, Real: r.Addr}
		f.service.Entry.Reals[r.Addr], checks[*p] = r.Real, checker.ID(r.Addr.String())
		f.statuses[checks[*p]] = checker.Status{
			State: checker.Up, Since: time.Unix(1, 0), Last: checker.Result{OK: true}, Streak: 1,
		}
	}
	f.run = facts.Running{Config: cfg, Checks: checks, Virtuals: map[table.ServiceKey]config.Virtual{key: *f.virtual}}
	if f.virtual.Exclusive {
		f.run.Exclusive = []*config.Virtual{f.virtual}
	}
	f.facts = decide.Facts{
		Checks: checks, Verdicts: map[checker.ID]checker.State{}, Reals: decide.RealServers{},
		Last: decide.Decision{key: f.service},
	}
	return f
}

const (
	tcpService    = "address = '192.0.2.10:80'\n"
	udpService    = "address = '192.0.2.10:53'\nprotocol = 'udp'\n"
	stickyService = tcpService + "persistence = '10m'\n"
)

func (*testFarm) Percents() map[checker.ID]uint16 { return nil }

func (f *testFarm) Status(id checker.ID) (checker.Status, bool) { return f.statuses[id], true }

func (f *testFarm) setStatus(p table.Pair, s checker.Status) { f.statuses[f.run.Checks[p]] = s }

// quiesce gives a real server weight 0.
func (f *testFarm) quiesce(p table.Pair, rule decide.Rule) {
	r := f.service.Entry.Reals[p.Real]
	r.Weight = 0
	f.service.Entry.Reals[p.Real], f.service.Reasons[p.Real] = r, &decide.Reason{Rule: rule}
}

// tableWith returns a table with some of the real servers.
func (f *testFarm) tableWith(pairs ...table.Pair) table.State {
	entry := table.Entry{Service: f.virtual.Service, Reals: map[netip.AddrPort]table.Real{}}
	for _, p := range pairs {
		entry.Reals[p.Real] = table.Real{Addr: p.Real}
	}
	return table.State{f.a.Service: entry}
}

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
