package gate

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestAnotherProgramMayBringTheSource(t *testing.T) {
	cfg := fileWithReals(t, t.TempDir(), "", "1:up")
	cfg.Director.LeaveAddresses = true
	check := &Check{Pair: pairOf(&cfg.Virtuals[0], cfg.Virtuals[0].Reals[0].Addr)}
	check.Spec.Source, check.Result = netip.MustParseAddr("192.0.2.50"), checker.Result{Void: true, NoSource: true}
	failMissingSources(cfg, []*Check{check})
	if got := check.Verdict(); got != checker.Unknown {
		t.Errorf("got %v, want %v", got, checker.Unknown)
	}
}

func TestFailMissingSources(t *testing.T) {
	cfg := fileWithReals(t, t.TempDir(), "", "1:up")
	real := pairOf(&cfg.Virtuals[0], cfg.Virtuals[0].Reals[0].Addr)
	for _, c := range []struct {
		name, source string
		pair         table.Pair
		missing      bool
		want         checker.State
	}{
		{"a foreign source", "192.0.2.50", real, true, checker.Down},
		{"a lack of ports", "192.0.2.50", real, false, checker.Unknown},
		{"a VIP", "192.0.2.100", real, true, checker.Unknown},
		{"a track", "192.0.2.50", table.Pair{}, true, checker.Unknown},
	} {
		check := &Check{Pair: c.pair, Result: checker.Result{Void: true, NoSource: c.missing}}
		check.Spec.Source = netip.MustParseAddr(c.source)
		failMissingSources(cfg, []*Check{check})
		if got := check.Verdict(); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
