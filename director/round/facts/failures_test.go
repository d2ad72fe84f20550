package facts

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestFailures(t *testing.T) {
	cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\naddress = '192.0.2.10:80'\nreal = ['192.0.2.11']"))
	if err != nil {
		t.Fatal(err)
	}
	run := Running{}.With(cfg)
	pair := table.Pair{Service: cfg.Virtuals[0].Service.ServiceKey, Real: cfg.Virtuals[0].Reals[0].Addr}
	id := run.Checks[pair]

	type step func(*Collector, *Sources)
	verdict := func(s checker.State) step {
		return func(_ *Collector, from *Sources) { from.States = map[checker.ID]checker.State{id: s} }
	}
	suspend := func(failure passive.Failure) step {
		return func(_ *Collector, from *Sources) { from.Unresponsive = map[table.Pair]passive.Failure{pair: failure} }
	}
	up, down := verdict(checker.Up), verdict(checker.Down)
	silent, refuses := suspend(passive.Failure{Reason: "no answer"}), suspend(passive.Failure{Kind: passive.Refusing})
	readmitted := suspend(passive.Failure{Outdated: true, Readmitted: true})
	accepts := func(_ *Collector, from *Sources) { from.Unresponsive = nil }
	drain := func(f *Collector, _ *Sources) { f.SetOverrides(override.Effects{pair: override.Quiesce}, nil) }
	agentDrains := func(f *Collector, _ *Sources) { f.Checker = sameStatus{percents: map[checker.ID]uint16{id: 0}} }
	returns := func(f *Collector, _ *Sources) {
		f.Checker = sameStatus{status: checker.Status{Last: checker.Result{Start: time.Unix(1, 0)}}}
		f.BeginReturns([]table.Pair{pair}, time.Now())
	}

	for name, tt := range map[string]struct {
		steps []step
		want  uint64
	}{
		"down from the start":           {[]step{down, up}, 0},
		"two falls":                     {[]step{up, down, down, up, down}, 2},
		"two crashes between checks":    {[]step{up, refuses, accepts, refuses, accepts}, 2},
		"a crash after a readmission":   {[]step{up, refuses, readmitted, refuses}, 2},
		"a suspension, then the fall":   {[]step{up, silent, refuses, down}, 1},
		"a fall, then a refusal":        {[]step{up, down, refuses}, 1},
		"stopped after a drain":         {[]step{up, drain, refuses, accepts, down}, 0},
		"stopped after an agent's word": {[]step{up, agentDrains, down}, 0},
		"enabled before it has started": {[]step{up, returns, down}, 0},
	} {
		f, from := New(sameStatus{}), sources()
		f.Checks = run.Checks
		for _, do := range tt.steps {
			do(f, &from)
			f.Update(run, from)
		}
		if got := f.Failures[pair]; got != tt.want {
			t.Errorf("%s: %d failures, want %d", name, got, tt.want)
		}
	}
}

func TestFailuresOfFormerRealsAreLimited(t *testing.T) {
	f := New(nil)
	stays := table.Pair{Real: netip.MustParseAddrPort("192.0.2.11:80")}
	f.Checks = map[table.Pair]checker.ID{stays: "stays"}
	f.countFailure(stays)
	for port := range uint16(2 * maxFormerReals) {
		f.countFailure(table.Pair{Real: netip.AddrPortFrom(netip.IPv6Loopback(), port)})
	}
	if len(f.Failures) > 1+maxFormerReals || f.Failures[stays] != 1 {
		t.Errorf("%d real servers are remembered, and the configured one has %d failures", len(f.Failures), f.Failures[stays])
	}
}
