package vip

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/realserver/host"
)

func TestInterfaceForInVRFs(t *testing.T) {
	f := KernelState{
		Links: []Link{
			{Name: "mgmt", Index: 1},
			{Name: "red0", Index: 2, VRF: host.VRF{Name: "red"}},
			{Name: "blue0", Index: 3, VRF: host.VRF{Name: "blue"}},
		},
		Defaults: []Default{{Interface: "red0"}, {Interface: "blue0", Metric: 1}, {Interface: "mgmt", Metric: 2}},
	}
	for name, addrs := range map[string]string{
		"mgmt": "10.1.0.1/24", "red0": "10.0.0.100/25 10.1.0.1/25", "blue0": "10.0.0.1/24 10.1.0.1/24 10.2.0.1/24",
	} {
		for a := range strings.FieldsSeq(addrs) {
			f.Held = append(f.Held, Held{Addr: netip.MustParsePrefix(a), Interface: name})
		}
	}
	for _, tt := range []struct{ name, home, addr, current, want string }{
		{"another VRF has the address and a smaller subnet", "blue", "10.0.0.100", "", "blue0"},
		{"the default VRF comes first", "", "10.1.0.9", "", "mgmt"},
		{"only one VRF has the subnet", "", "10.2.0.9", "", "blue0"},
		{"two VRFs have the subnet", "", "10.0.0.9", "", "the VRFs blue and red both have"},
		{"it stays in its VRF", "", "10.1.0.9", "blue0", "blue0"},
		{"the default route of the VRF", "blue", "192.0.2.9", "", "blue0"},
		{"the default route of the default VRF", "", "192.0.2.9", "", "mgmt"},
	} {
		f.Home = tt.home
		addr := netip.MustParseAddr(tt.addr)
		got, err := f.interfaceFor(netip.PrefixFrom(addr, addr.BitLen()), tt.current)
		if err == nil && got != tt.want || err != nil && !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("%s: %q, %v; want %q", tt.name, got, err, tt.want)
		}
	}
}
