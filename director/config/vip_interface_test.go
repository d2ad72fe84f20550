package config

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/realserver/host"
)

func TestVIPWithoutInterface(t *testing.T) {
	network := vip.KernelState{Defaults: []vip.Default{{Interface: "eth0"}}}
	for i, l := range []struct{ name, vrf, addrs string }{
		{"eth0", "", "192.0.2.3/24 10.0.0.3/8 2001:db8::3/64"},
		{"eth1", "", "10.1.0.3/24 10.2.0.3/24"},
		{"eth2", "", "10.2.0.4/24"},
		{"eth3", "red", "172.16.0.3/24 10.1.0.3/24 172.17.0.3/24"},
		{"eth4", "blue", "172.16.0.3/24"},
	} {
		network.Links = append(network.Links, vip.Link{Name: l.name, Index: i, Up: true, VRF: host.VRF{Name: l.vrf}})
		for a := range strings.FieldsSeq(l.addrs) {
			network.Held = append(network.Held, vip.Held{Addr: netip.MustParsePrefix(a), Interface: l.name})
		}
	}
	network.Held = append(network.Held, vip.Held{Addr: netip.MustParsePrefix("198.51.100.9/24"), Interface: "eth1", Managed: true})
	const cluster = "[cluster]\njoin = [\"192.0.2.3\", \"192.0.2.4\"]\nkey_file = \"\"\ninsecure = true\n"
	for _, tt := range []struct{ address, more, warning, problem string }{
		{address: "192.0.2.10"},
		{address: "192.0.2.10/24"},
		{address: "2001:db8::10/64"},
		{address: "10.1.0.1/24"},   // the smaller subnet, and not in another VRF
		{address: "172.17.0.1/24"}, // only one VRF has it
		{address: "192.0.2.3"},     // the machine's own
		{address: "10.2.0.1/24", warning: `the subnets of eth1 and eth2 fit 10.2.0.1 equally well, so the VIP goes on eth1 now`},
		{address: "203.0.113.1", warning: "no interface has a subnet with 203.0.113.1, " +
			"so the VIP goes on eth0, which has the default route"},
		{address: "203.0.113.1/24", problem: "no interface has a subnet with 203.0.113.1: set its interface"},
		{address: "198.51.100.9/24", problem: "no interface has a subnet with 198.51.100.9"}, // only the VIP itself
		{address: "2001:db8:1::1", problem: "there is no default route"},
		{address: "172.16.0.1", problem: "the VRFs blue and red both have a subnet"},
		{address: "203.0.113.1/24", more: `interface = "eth7"`},
		{address: "203.0.113.1/24", more: cluster + `interface = "eth7"`},
		{address: "203.0.113.1/24", more: cluster + "[[group]]\nname = \"all\"\nvips = [\"203.0.113.1\"]\nholders = \"all\""},
	} {
		text := fmt.Appendf(nil, "[[vip]]\naddress = %q\n%s\n", tt.address, tt.more)
		for _, starting := range []bool{false, true} {
			here := machine("lb1", "192.0.2.3/24")
			here.network, here.starting = func() (vip.KernelState, error) { return network, nil }, starting
			cfg, warnings, err := newDiagnostics("f", here).read(text, false)
			warning, problem := tt.warning, tt.problem
			if starting {
				warning, problem = warning+problem, ""
			}
			if (err != nil) != (problem != "") || !strings.Contains(fmt.Sprint(err), problem) {
				t.Errorf("%s(starting: %v) error %v, want %q", text, starting, err, problem)
			}
			if got := fmt.Sprint(warnings); strings.Contains(got, "interface") != (warning != "") || !strings.Contains(got, warning) {
				t.Errorf("%s(starting: %v) warnings %s, want %q", text, starting, got, warning)
			}
			if cfg != nil && tt.more == "" && cfg.VIPs[0].Interface != "" {
				t.Errorf("%s has got the interface %s, which it would keep when the subnets change", text, cfg.VIPs[0].Interface)
			}
		}
		if _, warnings, err := Parse("f", text); err != nil || strings.Contains(fmt.Sprint(warnings), "interface") {
			t.Errorf("%s for another machine: %v, %v", text, warnings, err)
		}
	}
}
