package director_test

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/reload/preview"
	"github.com/ipvsd/ipvsd/director/table"
)

var (
	webKey = table.ByAddr(table.TCP, netip.MustParseAddrPort("192.168.0.105:80"))
	web1   = netip.MustParseAddrPort("192.168.0.101:80")
	web2   = netip.MustParseAddrPort("192.168.0.102:80")
	sorry  = netip.MustParseAddrPort("127.0.0.1:80")
)

func pair(real netip.AddrPort) table.Pair { return table.Pair{Service: webKey, Real: real} }

// webConfig is one virtual service with two real servers of weight 3 and 5 and
// a fallback.
func webConfig(quiescent bool) *config.Config {
	return &config.Config{Virtuals: []config.Virtual{{
		Name:      "web",
		Service:   table.Service{ServiceKey: webKey, Scheduler: "rr", PrefixLen: 32},
		Quiescent: quiescent,
		Fallback:  &table.Real{Addr: sorry, Forward: table.DR, Weight: 1},
		Reals: []config.Real{
			{Real: table.Real{Addr: web1, Forward: table.DR, Weight: 3}, Check: new(checker.Spec), Rise: 1, Fall: 1},
			{Real: table.Real{Addr: web2, Forward: table.DR, Weight: 5}, Check: new(checker.Spec), Rise: 1, Fall: 1},
		},
	}}}
}

// weights are the weights of an entry; an absent real server isn't in it.
func weights(e table.Entry) map[string]uint32 {
	out := map[string]uint32{}
	for a, r := range e.Reals {
		out[a.String()] = r.Weight
	}
	return out
}

func TestPreview(t *testing.T) {
	gone := netip.MustParseAddrPort("192.168.0.109:80")
	old := table.ByAddr(table.TCP, netip.MustParseAddrPort("192.168.0.106:80"))
	have := table.Have{
		State: table.State{
			webKey: {
				Service: table.Service{ServiceKey: webKey, Scheduler: "rr", PrefixLen: 32},
				Reals: map[netip.AddrPort]table.Real{
					web1: {Addr: web1, Forward: table.DR, Weight: 3},
					web2: {Addr: web2, Forward: table.DR, Weight: 0},
					gone: {Addr: gone, Forward: table.DR, Weight: 1},
				},
			},
			old: {
				Service: table.Service{ServiceKey: old, Scheduler: "rr", PrefixLen: 32},
				Reals:   map[netip.AddrPort]table.Real{web1: {Addr: web1, Forward: table.DR, Weight: 3}},
			},
		},
		Reals: map[table.Pair]table.Counters{
			pair(gone):                 {Active: 4},
			{Service: old, Real: web1}: {Active: 9},
		},
	}
	text := func(grace bool, verdicts preview.Verdicts) []string {
		cfg := webConfig(true)
		if grace {
			cfg.Director.RemovalGrace = 1
		}
		var out []string
		for _, p := range preview.Start(cfg, have, verdicts, nil, map[table.ServiceKey]bool{old: true}) {
			line := p.String()
			if p.Cuts > 0 {
				line += " cuts"
			}
			if p.Finishing > 0 {
				line += " finishing"
			}
			out = append(out, line)
		}
		return out
	}
	want := []string{
		"-e -t 192.168.0.105:80 -r 192.168.0.109:80 -g -w 0 finishing",
		"-e -t 192.168.0.106:80 -r 192.168.0.101:80 -g -w 0 finishing",
	}
	if diff := cmp.Diff(want, text(true, nil)); diff != "" {
		t.Errorf("no director, grace (-want +got):\n%s", diff)
	}
	want = []string{
		"-e -t 192.168.0.105:80 -r 192.168.0.102:80 -g -w 5",
		"-e -t 192.168.0.105:80 -r 192.168.0.109:80 -g -w 0",
		"-d -t 192.168.0.105:80 -r 192.168.0.109:80 cuts",
		"-D -t 192.168.0.106:80 cuts",
	}
	if diff := cmp.Diff(want, text(false, preview.Verdicts{pair(web2): checker.Up})); diff != "" {
		t.Errorf("with verdicts, no grace (-want +got):\n%s", diff)
	}
}
