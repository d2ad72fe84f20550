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
		{"", "down, up resets", 8008, "0 down, 5"},
		{"", "down, up silent", 80, "0 down, 5"},
		{"", "down, up resets, up", 80, "0 down, 0 suspended, 5"},
		{"", "down, down, fallback", 80, "0 down, 0 down, 5 fallback"},
		{"", "down drained, up resets", 80, "0 overridden, 5"},
		{"persistent", "down, up resets", 80, "0 down, 5"},
	} {
		t.Run(c.settings+" "+c.reals, func(t *testing.T) {
			f := newFarm(t, c.settings, c.reals)
			f.v.Reals[0].Check.Target = netip.AddrPortFrom(netip.Addr{}, c.checkPort)
			f.Unresponsive[server(1)] = passive.Failure{Refused: true, Outdated: true, Readmitted: true}
			f.expect(t, c.want)
		})
	}
}
