package localclients

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func virtual(address, real string) string {
	return fmt.Sprintf("[[virtual]]\naddress = '%s'\nreal = ['192.0.2.11', '%s']\n", address, real)
}

func TestPlan(t *testing.T) {
	const own, other = "192.0.2.3", "192.0.2.12"
	web, many := virtual("192.0.2.100:80", other), ""
	for port := range maxServices {
		many += virtual(fmt.Sprint("192.0.2.100:", 8000+port), other)
	}
	for _, tt := range []struct {
		name, file string
		services   int // that get a rule
		obstacle   string
	}{
		{"dr", web, 1, ""},
		{"nat needs no rule", web + "forward = 'nat'\n", 0, ""},
		{"the most services", many, maxServices, ""},
		{"too many services", many + web, 0, "more than 16"},
		{"SCTP", web + web + "name = 'phone'\nprotocol = 'sctp'\n", 1, "phone"},
		{"VIPs around the own address", web + virtual("192.0.2.2:80", other), 0, "192.0.2.0/25 contains"},
		{"a local server and rp_filter", web + virtual("192.0.2.101:80", own), 1, "192.0.2.101: with a real server on this machine"},
	} {
		cfg, _, err := config.Parse("ipvsd.toml", []byte(tt.file))
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		source := netip.MustParseAddr(own)
		m := machine{
			own:   map[netip.Addr]bool{source: true},
			wayTo: func(netip.Addr) (way, error) { return way{link: 2, source: source, strict: true}, nil },
		}
		want, err := m.plan(table.IPv4, cfg.Virtuals, nil)
		got := 0
		for _, r := range want.rules {
			if r.Table == ownTable {
				got++
			}
		}
		if got != tt.services {
			t.Errorf("%s: %d services get a rule, want %d", tt.name, got, tt.services)
		}
		if (err == nil) != (tt.obstacle == "") || !strings.Contains(fmt.Sprint(err), tt.obstacle) {
			t.Errorf("%s: the obstacle is %v, want %q", tt.name, err, tt.obstacle)
		}
	}
}
