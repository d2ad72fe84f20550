package decide

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/config"
)

// The first server is readmitted.
func TestLastResort(t *testing.T) {
	for _, c := range []struct {
		settings, reals string
		checkPort       uint16
		want            string
	}{
		{"", "up, up resets", 80, "5, 0 suspended"},
		{"", "down, up resets", 80, "5 pooled, 0 suspended"},
		{"", "down, down", 80, "5 pooled, 0 down"},
		{"", "down, down restarting", 80, "5 pooled, 0 down"},
		{"", "down drained, down restarting", 80, "0 overridden, 5 pooled"},
		{"", "down, up resets", 8008, "0 down, 5"},
		{"", "down, up silent", 80, "0 down, 5"},
		{"", "down, up resets, up", 80, "0 down, 0 suspended, 5"},
		{"", "down, down, fallback", 80, "0 down, 0 down, 5 fallback"},
		{"", "down drained, up resets", 80, "0 overridden, 5"},
		{"persistent", "down, up resets", 80, "0 down, 5"},
	} {
		t.Run(c.settings+" "+c.reals, func(t *testing.T) {
			f := newFarm(t, c.settings, c.reals)
			for _, r := range f.v.Reals {
				r.Check.Target = netip.AddrPortFrom(netip.Addr{}, c.checkPort)
			}
			f.Reals.Change(server(1), func(r *RealServer) {
				r.Unresponsive = passive.Failure{Kind: passive.Refusing, Outdated: true, Readmitted: true}
			})
			f.expect(t, c.want)
		})
	}
}

func TestNothingElseServes(t *testing.T) {
	for _, c := range []struct{ settings, reals, want string }{
		{"", "down restarting", "5 pooled"},
		{"", "down restarting, down", "5 pooled, 0 down"},
		{"", "down restarting, up", "0 down, 5"},
		{"", "down restarting, fallback", "0 down, 5 fallback"},
		{"", "down restarting drained", "0 overridden"},
		{"", "down, down restarting backup", "0 down, 0 down"},
		{"not-quiescent", "down restarting", "5 pooled"},
		{"persistent", "down restarting", "5 pooled"},
		{"persistent", "down restarting, down restarting", "0 down, 0 down"},
		{"exclusive", "down writer", "0 down"},
		{"exclusive", "down restarting writer", "0 down"},

		{"", "down agent-silent=0, down agent-silent=10", "5 pooled, 5 pooled"},
		{"", "down agent-silent=0, down agent-silent=11", "0 down, 0 down"},
		{"", "down agent-silent=1, down agent-silent=2, down agent-silent=60", "5 pooled, 5 pooled, 0 down"},
		{"", "down agent-silent=0", "0 down"},
		{"", "down agent-silent=0, down agent-silent=0, down", "5 pooled, 5 pooled, 0 down"},
		{"", "down agent-silent=0, down agent-silent=0, up", "0 down, 0 down, 5"},
		{"", "down agent-silent=0, down agent-silent=0, fallback", "0 down, 0 down, 5 fallback"},
		{"", "down agent-silent=0, down agent-silent=0 backup", "0 down, 0 down"},
		{"", "down agent-silent=0, down agent-silent=0 drained", "0 down, 0 overridden"},

		{"", "down port-closed, up", "0 down, 5"},
		{"", "down port-closed, down port-closed, down", "5 pooled, 5 pooled, 0 down"},
		{"", "down port-closed, up drained", "5 pooled, 0 overridden"},
		{"", "down port-closed, up weight=0", "5 pooled, 0"},
		{"", "down port-closed drained, down", "0 overridden, 0 down"},

		{"", "down bad-cert, down bad-cert, down", "5 pooled, 5 pooled, 0 down"},
		{"not-quiescent persistent", "down bad-cert, down", "5 pooled, - down"},
		{"", "down bad-cert drained, down bad-cert", "0 overridden, 5 pooled"},
		{"", "down bad-cert, down bad-cert backup", "5 pooled, 0 pooled"},
		{"", "down bad-cert kernel=5, up", "0 down, 5"},
		{"", "down bad-cert, up drained", "0 down, 0 overridden"},
		{"", "down bad-cert, up backup", "0 down, 5"},
		{"", "down bad-cert, fallback", "0 down, 5 fallback"},
		{"exclusive", "down bad-cert writer", "0 down"},
		{"", "down bad-cert kernel=0, new", "0 down, 0 no-verdict"},
		{"", "down bad-cert kernel=5, new", "5 pooled, 0 no-verdict"},
	} {
		t.Run(c.settings+" "+c.reals, func(t *testing.T) {
			f := newFarm(t, c.settings, c.reals)
			for _, r := range f.v.Reals {
				r.Check.Target = r.Addr
			}
			f.expect(t, c.want)
		})
	}
}

func TestPlainChecks(t *testing.T) {
	const (
		port   = "address = '192.0.2.10:80'\n"
		mark   = "fwmark = 118\n"
		marked = mark + "address = '192.0.2.10:80,443'\n"
	)
	for file, want := range map[string]bool{
		port + "check = { type = 'http' }":                       true,
		port + "check = { type = 'http', port = 8008 }":          false,
		port + "check = [{ type = 'http' }, { type = 'http' }]":  false,
		marked + "check = { type = 'https' }":                    true,
		marked + "check = { type = 'http', port = 8008 }":        false,
		marked + "check = { type = 'http', port = 79 }":          false,
		marked + "check = { type = 'redis' }":                    false,
		marked + "check = [{ type = 'https' }, { port = 8008 }]": false,
		mark + "address = '192.0.2.10:80-90'\ncheck.port = 85":   true,
		mark + "family = 'ipv4'\ncheck = { port = 80 }":          false,
	} {
		cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\nreal = ['192.0.2.11']\n"+file))
		if err != nil {
			t.Fatal(err)
		}
		if v := &cfg.Virtuals[0]; hasPlainChecks(v, v.Reals[0]) != want {
			t.Errorf("got %t, want %t for\n%s", !want, want, file)
		}
	}
}
