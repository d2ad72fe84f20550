package decide

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
)

// TestHashOrder wants "server:weight" in the order for the kernel, or "" if the kernel's order stays.
func TestHashOrder(t *testing.T) {
	for _, c := range []struct{ settings, reals, want string }{
		{"sh", "up, up", ""},
		{"cluster", "up, up", ""},
		{"sh cluster no-sysctl", "up, up", ""}, // a new order could cut connections
		{"sh cluster", "up, down", "1:5 2:0"},
		{"sh cluster hash-fallback", "up, down", "1:5 2:0"},
		{"sh cluster not-quiescent", "up, down", "1:5"},
		{"sh cluster", "unconfigured kernel=5 busy, up", "1:0 2:5"},
		{"sh", "unconfigured kernel=5 busy, up", ""},
		{"mh cluster", "unconfigured kernel=5 busy, up", "2:5"},
		{"mh cluster", "up, down", "1:5"},
		{"mh cluster hash-fallback", "adopted=3, down", "1:3 2:5"},
		{"mh cluster default-fallback", "up, down, up backup", "1:5 2:5"},
		{"mh cluster default-fallback", "down, up backup", "1:5 2:5"},
		{"mh cluster held-by-all no-sysctl", "up, down", "1:5 2:5"},
	} {
		f := newFarm(t, c.settings, c.reals)
		slices.Reverse(f.v.Reals) // the order in the file doesn't count
		var order []string
		for _, h := range f.decide().Entry.Hashed {
			order = append(order, fmt.Sprintf("%d:%d", h.Addr.Addr().As4()[3], h.Weight))
		}
		if got := strings.Join(order, " "); got != c.want {
			t.Errorf("got %q, want %+v", got, c)
		}
	}
}

func TestHashOrderOnStandby(t *testing.T) {
	for _, c := range []struct {
		state   core.State
		reals   string
		ordered bool
	}{
		{core.Standby, "up, up", true},
		{core.Standby, "up own drained, up", true},
		{core.Releasing, "up own, up", true},
		{core.Standby, "up own, up", false}, // it balances nothing
	} {
		f := newFarm(t, "sh cluster", c.reals)
		f.Roles = []cluster.GroupRole{{State: c.state, VIPs: []netip.Addr{web.Addr.Addr()}}}
		if got := f.decide().Entry.Hashed; (got != nil) != c.ordered {
			t.Errorf("got %v, want %+v", got, c)
		}
	}
}
