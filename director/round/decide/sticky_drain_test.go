package decide

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestStickyDrainLendsFallbackFlag(t *testing.T) {
	for _, c := range []struct {
		settings, reals string
		want            bool
	}{
		{"sh persistent keeps-sessions", "up sticky-drain, up", true},
		{"mh persistent keeps-sessions", "up, up sticky-drain", true},
		{"sh persistent keeps-sessions", "up drained, up", false},
		{"sh persistent keeps-sessions", "up, up", false},
		{"sh persistent", "up sticky-drain, up", false},
		{"persistent keeps-sessions", "up sticky-drain, up", false},
	} {
		if got := newFarm(t, c.settings, c.reals).decide().Entry.Service.Flags&table.Sched1 != 0; got != c.want {
			t.Errorf("%s: %s: the flag is %v, want %v", c.settings, c.reals, got, c.want)
		}
	}
}

func TestStandbyServesItsStickyDrain(t *testing.T) {
	for reals, want := range map[string]string{
		"up own sticky-drain, up": "5 standby, 0 standby",
		"up own drained, up":      "0 overridden, 5",
	} {
		f := newFarm(t, "persistent keeps-sessions", reals)
		f.Roles = []cluster.GroupRole{{State: core.Standby, VIPs: []netip.Addr{web.Addr.Addr()}}}
		f.expect(t, want)
	}
}
