package decide

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/director/clients/passive"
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
				r.Unresponsive = passive.Failure{Refused: true, Outdated: true, Readmitted: true}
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
