package expire

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// due names the real servers that are cut, by the last digit of their address.
func (f *testFarm) due(m *override.Manager, have, want table.State) string {
	cuts := Cuts{Run: f.run, Last: f.facts.Last, Overrides: m, Confirmed: func(table.ServiceKey) bool { return true }}
	var names []string
	for _, c := range cuts.Due(have, want) {
		names = append(names, strings.TrimPrefix(c.Real.Addr.Addr().String(), "10.0.0."))
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func (f *testFarm) overrides() *override.Manager {
	m := override.NewManager(f.run.Config, slog.New(slog.DiscardHandler))
	m.Describe = table.Pair.String
	return m
}

func TestCutsOfFormerWriters(t *testing.T) {
	f := newTestFarm(t, tcpService)
	f.run.Exclusive = append(f.run.Exclusive, f.virtual)
	m, have := f.overrides(), f.tableWith(f.a)
	wantEqual(t, "no writer is chosen", f.due(m, have, f.tableWith()), "1")
	wantEqual(t, "the writer stays", f.due(m, have, have), "")
	f.service.Writer = f.b.Real
	wantEqual(t, "the next writer has no weight yet", f.due(m, have, f.tableWith()), "1 3")
	wantEqual(t, "another service changes", f.due(m, have, nil), "")
}

func TestCutsOfOperators(t *testing.T) {
	disable := override.Request{Wish: override.Disable}
	drain := func(deadline time.Duration) override.Request {
		return override.Request{Wish: override.Drain, Deadline: deadline}
	}
	for _, tt := range []struct {
		name, service   string
		request         override.Request
		inTable, mayCut bool
		want            string
	}{
		{"a disable", tcpService, disable, true, false, "1"},
		{"UDP", udpService, disable, true, true, ""},
		{"it was out already", tcpService, disable, false, true, "1"},
		{"it may have been enabled meanwhile", tcpService, disable, false, false, ""},
		{"a drain", tcpService, drain(0), true, true, ""},
		{"before its deadline", tcpService, drain(time.Hour), true, true, ""},
		{"after it", tcpService, drain(time.Second), true, true, "1"},
		{"the deadline may not count", tcpService, drain(time.Second), true, false, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newTestFarm(t, tt.service)
			m := f.overrides()
			m.MayCut = func(table.ServiceKey, time.Time) bool { return tt.mayCut }
			m.Add(tt.request, override.Key{Real: f.a.Real}, "lb1")
			time.Sleep(time.Minute)
			m.Update(time.Now(), func(table.Pair) string { return "up" })
			have := f.tableWith()
			if tt.inTable {
				have = f.tableWith(f.a)
			}
			wantEqual(t, tt.name, f.due(m, have, f.tableWith()), tt.want)
		})
	}
}

func TestMembers(t *testing.T) {
	f := newTestFarm(t, tcpService)
	checkMark := table.ByMark(table.IPv4, f.run.Config.Director.CheckMarks)
	for _, tt := range []struct {
		name   string
		key    table.ServiceKey
		wanted bool
		want   int
	}{
		{"TCP", f.a.Service, true, 3},
		{"not in the table", f.a.Service, false, 0},
		{"UDP", table.ByAddr(table.UDP, f.a.Service.Addr), true, 0},
		{"a service for checks", checkMark, true, 0},
	} {
		f.service.Wanted = tt.wanted
		wantEqual(t, tt.name, len(Members(f.run, decide.Decision{tt.key: f.service})), tt.want)
	}
}

func TestWhichCutsDelayAReturn(t *testing.T) {
	for _, tt := range []struct {
		name                  string
		step                  table.Step
		active                uint32
		overridden, exclusive bool
		want                  bool
	}{
		{"a disable", table.Step{Op: table.DeleteReal}, 1, true, false, true},
		{"a former writer", table.Step{Op: table.DeleteReal}, 1, false, true, true},
		{"a failed check", table.Step{Op: table.DeleteReal}, 1, false, false, false},
		{"no connections", table.Step{Op: table.DeleteReal}, 0, true, false, false},
		{"only the order changes", table.Step{Op: table.DeleteReal, Ordered: true}, 1, true, false, false},
		{"another step", table.Step{Op: table.AddReal}, 1, true, false, false},
	} {
		f := newTestFarm(t, tcpService)
		f.virtual.Exclusive = tt.exclusive
		f.run.Virtuals[f.a.Service] = *f.virtual
		if tt.overridden {
			f.facts.Reals[f.a] = decide.RealServer{Override: decide.Override{Effect: override.Remove}}
		}
		tt.step.Service, tt.step.Real.Addr = f.virtual.Service, f.a.Real
		cuts, have := RecentCuts{}, table.Have{Reals: map[table.Pair]table.Counters{f.a: {Active: tt.active}}}
		cuts.Record([]table.Step{tt.step}, have, f.run, f.facts.Reals)
		wantEqual(t, tt.name, len(cuts) > 0, tt.want)
	}
}
