package report

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/table"
)

// sameVerdict gives all real servers one verdict.
type sameVerdict checker.State

func (sameVerdict) Percents() map[checker.ID]uint16 { return nil }

func (v sameVerdict) Status(checker.ID) (checker.Status, bool) {
	return checker.Status{State: checker.State(v)}, true
}

func TestStatusNamesMissingVIP(t *testing.T) {
	cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\naddress = '192.0.2.10:80'\nreal = ['10.0.0.1']\n"))
	if err != nil {
		t.Fatal(err)
	}
	v := cfg.Virtuals[0]
	pair := table.Pair{Service: v.Service.ServiceKey, Real: netip.MustParseAddrPort("10.0.0.1:80")}
	for _, c := range []struct {
		name    string
		verdict checker.State
		noVIP   bool
		want    string
	}{
		{"it lacks the VIP", checker.Up, true, "192.0.2.10"},
		{"it has it", checker.Up, false, ""},
		{"it is down anyway", checker.Down, true, ""},
	} {
		s := Snapshot{
			Running: facts.Running{Config: cfg}, Reals: decide.RealServers{}, Checker: sameVerdict(c.verdict),
		}
		if c.noVIP {
			failure := passive.Failure{Kind: passive.NoVIP, VIP: pair.Service.Addr.Addr()}
			s.Reals.Change(pair, func(r *decide.RealServer) { r.Unresponsive = failure })
		}
		if got := s.Virtual(v, table.Have{}, time.Now()).Reals[0].MissingVIP; got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
