package ipvs

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestBothListsAgree(t *testing.T) {
	addr := netip.MustParseAddrPort
	web := table.ByAddr(table.TCP, addr("192.0.2.1:80"))
	plain := []table.Real{
		{Addr: addr("10.0.0.2:8080"), Forward: table.NAT},
		{Addr: addr("10.0.0.3:80"), Forward: table.DR, Weight: 100_000, Upper: 9, Lower: 4},
		{Addr: addr("10.0.0.1:80"), Forward: table.NAT, Weight: 2},
	}
	beside := func(r table.Real) []table.Real { return []table.Real{plain[0], r} }
	for name, tc := range map[string]struct {
		key   table.ServiceKey
		reals []table.Real
		cheap bool
	}{
		"tcp":            {web, plain, true},
		"udp":            {table.ByAddr(table.UDP, web.Addr), plain, true},
		"mark":           {table.ServiceKey{Family: table.IPv4, FWMark: 7}, plain, true},
		"empty":          {web, nil, true},
		"gue":            {web, beside(table.Real{Addr: addr("10.0.0.4:80"), Forward: table.Tun, Tunnel: table.Tunnel{Type: 1, Port: 6080}}), false},
		"tunnel to IPv6": {web, beside(table.Real{Addr: addr("[2001:db8::1]:80"), Forward: table.Tun}), false},
		"IPv6 mark":      {table.ServiceKey{Family: table.IPv6, FWMark: 7}, []table.Real{{Addr: addr("[2001:db8::1]:80")}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			kernel := mustOpen(t)
			service := table.Service{ServiceKey: tc.key, Scheduler: "sh"}.Normal() // its order counts
			mustDo(t, kernel, table.Step{Op: table.AddService, Service: service})
			for _, r := range tc.reals {
				mustDo(t, kernel, table.Step{Op: table.AddReal, Service: service, Real: r})
			}
			got, err := kernel.ReadState(t.Context())
			if want := mustRead(t, kernel).State; err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("got %v, %v, but netlink has %v", got, err, want)
			}
			if cheap := kernel.reader.listCheaply(tc.key); cheap != tc.cheap {
				t.Errorf("read by socket option: %t", cheap)
			}
			if list, err := kernel.reader.options.Reals(tc.key, 0); tc.cheap && len(list) != len(tc.reals) {
				t.Errorf("with more real servers than expected: %v, %v", list, err)
			}
		})
	}
}
