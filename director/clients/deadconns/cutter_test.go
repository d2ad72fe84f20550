package deadconns

import (
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestWhichSocketsAreReset(t *testing.T) {
	key := web1.Service
	local := table.Real{Addr: web1.Real, Forward: table.DR}
	remote := table.Real{Addr: netip.MustParseAddrPort("192.168.0.102:80"), Forward: table.DR}
	loopback := table.Real{Addr: netip.MustParseAddrPort("127.0.0.1:80"), Forward: table.DR}
	stateOf := func(reals ...table.Real) table.State {
		e := table.Entry{Service: table.Service{ServiceKey: key}, Reals: map[netip.AddrPort]table.Real{}}
		for _, r := range reals {
			e.Reals[r.Addr] = r
		}
		return table.State{key: e}
	}
	for _, tt := range []struct {
		name                          string
		cut, stays                    table.Real
		standby, wasOut, fails, reset bool
	}{
		{name: "on this machine", cut: local, stays: remote, reset: true},
		{name: "on a standby", cut: local, stays: remote, standby: true, reset: true},
		{name: "it was out before", cut: local, stays: remote, wasOut: true, reset: true},
		{name: "a standby that may be out of date", cut: local, stays: remote, wasOut: true, standby: true},
		{name: "on another machine", cut: remote},
		{name: "another server on this machine serves", cut: local, stays: loopback},
		{name: "nat", cut: table.Real{Addr: web1.Real, Forward: table.NAT}, stays: remote},
		{name: "the kernel has not deleted it", cut: local, stays: remote, fails: true},
	} {
		own := func() (map[netip.Addr]bool, error) { return map[netip.Addr]bool{web1.Real.Addr(): true}, nil }
		c := NewCutter(nil, func(table.ServiceKey) bool { return !tt.standby }, own, func() []Member { return nil }, nil)
		reset := false
		c.destroy = func(_ uint16, selects func(local, remote netip.AddrPort) bool) (int, error) {
			reset = selects(key.Addr, remote.Addr) && !selects(web1.Real, remote.Addr)
			return 2, unix.EOPNOTSUPP
		}
		have, want := stateOf(tt.cut, tt.stays), stateOf(tt.stays)
		if tt.wasOut {
			have = want
		}
		steps := table.Plan(have, want, func(table.ServiceKey) bool { return true })
		if tt.fails {
			steps = nil
		}
		c.Begin(t.Context(), []Cut{{Service: key, Real: tt.cut, Confirmed: !tt.standby}}, table.Have{State: have}, want)(steps)
		if reset != tt.reset || (c.Problems()[key] != "") != (reset && !tt.standby) {
			t.Errorf("%s: reset is %t, with the problems %v", tt.name, reset, c.Problems())
		}
		reset = false
		c.Begin(t.Context(), nil, table.Have{State: want}, stateOf(tt.cut))(nil)
		if reset || len(c.Problems()) > 0 {
			t.Errorf("%s: the cut continues after the real server is back", tt.name)
		}
	}
}
