package decide

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestColocation has three real servers: 1 is this machine, 2 is the other
// director, and 3 is no director.
func TestColocation(t *testing.T) {
	vip, this, other, third := netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("192.0.2.3")
	key := table.ByAddr(table.TCP, netip.AddrPortFrom(vip, 80))
	for _, tc := range []struct {
		name      string
		state     core.State
		balancing bool // the other director may balance packets
		weights   string
		forward   table.Forward
		drained   bool // this machine's real server
		want      string
		reasons   string // real servers whose weight differs
	}{
		{name: "active", state: core.Active, weights: "5 5 5", want: "5 5 5"},
		{name: "just active", state: core.Active, balancing: true, weights: "5 5 5", want: "5 0 5", reasons: "2"},
		{name: "just active, and only the other one serves", state: core.Active, balancing: true, weights: "0 5 0", want: "0 5 0"},
		{name: "standby", state: core.Standby, balancing: true, weights: "5 5 5", want: "5 0 0", reasons: "2 3"},
		{name: "standby whose own check fails", state: core.Standby, weights: "0 5 5", want: "5 0 0", reasons: "1 2 3"},
		{name: "standby whose own check fails, not quiescent", state: core.Standby, weights: "- 5 5", want: "5 0 0", reasons: "1 2 3"},
		{name: "standby whose own server an operator drained", state: core.Standby, drained: true, weights: "0 5 5", want: "0 5 5"},
		{name: "faulty", state: core.Faulty, weights: "5 5 5", want: "5 0 0", reasons: "2 3"},
		{name: "handing over", state: core.Releasing, weights: "5 5 5", want: "5 0 0", reasons: "2 3"},
		{name: "handing over, own server down", state: core.Releasing, weights: "0 5 5", want: "0 5 5"},
		{name: "restarted, own server down", state: core.Init, weights: "0 5 5", want: "0 5 5"},
		{name: "nat", state: core.Standby, forward: table.NAT, weights: "5 5 5", want: "5 5 5"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if tc.forward == 0 && tc.name != "nat" {
				tc.forward = table.DR
			}
			v := config.Virtual{Service: table.Service{ServiceKey: key}}
			e := table.Entry{Service: v.Service, Reals: map[netip.AddrPort]table.Real{}}
			for i, a := range []netip.Addr{this, other, third} {
				r := table.Real{Addr: netip.AddrPortFrom(a, 80), Forward: tc.forward, Weight: 5}
				v.Reals = append(v.Reals, config.Real{Real: r, Check: new(checker.Spec)})
				if w := strings.Fields(tc.weights)[i]; w != "-" {
					fmt.Sscan(w, &r.Weight)
					e.Reals[r.Addr] = r
				}
			}
			g := cluster.GroupRole{VIPs: []netip.Addr{vip}, State: tc.state}
			if tc.balancing {
				g.Balancing = []netip.Addr{other}
			}
			in := input{Facts: &Facts{Roles: []cluster.GroupRole{g}, Own: map[netip.Addr]bool{this: true}}}
			if tc.drained {
				in.Reals = RealServers{{Service: key, Real: netip.AddrPortFrom(this, 80)}: {Override: Override{Effect: override.Quiesce}}}
			}
			got := &Service{Entry: e}
			in.applyRole(got, &v)
			var weights, reasons []string
			for i, r := range v.Reals {
				weights = append(weights, fmt.Sprint(got.Entry.Reals[r.Addr].Weight))
				if got.Of(r.Addr).Why != "" {
					reasons = append(reasons, fmt.Sprint(i+1))
				}
			}
			if s := strings.Join(weights, " "); s != tc.want {
				t.Errorf("weights %s, want %s", s, tc.want)
			}
			if !slices.Equal(reasons, strings.Fields(tc.reasons)) {
				t.Errorf("reasons for %v, want %s", reasons, tc.reasons)
			}
		})
	}
}
