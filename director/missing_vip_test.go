package director

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestSuspendsForVIP(t *testing.T) {
	for _, keys := range []string{"", "fwmark = 118"} {
		t.Run(keys, func(t *testing.T) { testSuspendsForVIP(t, keys) })
	}
}

func testSuspendsForVIP(t *testing.T, keys string) {
	cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\naddress = '192.0.2.10:80'\nreal = ['192.0.2.1']\n"+keys))
	if err != nil {
		t.Fatal(err)
	}
	web := cfg.Virtuals[0]
	p := table.Pair{Service: web.Service.ServiceKey, Real: web.Reals[0].Addr}
	for _, c := range []struct {
		name        string
		rule        decide.Rule
		noVIP, want bool
	}{
		{"it lacks the VIP", decide.Suspended, true, true},
		{"it accepts no connections", decide.Suspended, false, false},
		{"an operator has taken it out", decide.Overridden, true, false},
	} {
		var v view
		var server decide.RealServer
		if c.noVIP {
			server.Unresponsive.Kind = passive.NoVIP
		}
		v.Config = cfg
		v.Virtuals = map[table.ServiceKey]config.Virtual{p.Service: web}
		v.Reals = decide.RealServers{p: server}
		v.Decision = decide.Decision{p.Service: {Reasons: map[netip.AddrPort]*decide.Reason{p.Real: {Rule: c.rule}}}}
		if got := v.suspendsForVIP(table.ByAddr(table.TCP, netip.MustParseAddrPort("192.0.2.10:80"))); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
