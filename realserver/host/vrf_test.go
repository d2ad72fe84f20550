package host

import (
	"net/netip"
	"strings"
	"testing"
)

func TestInterfacesInVRFs(t *testing.T) {
	link := func(name, vrf string, addrs ...string) Interface {
		l := Interface{Name: name, AltNames: []string{"alt-" + name}, VRF: VRF{Name: vrf}}
		for _, a := range addrs {
			l.Addrs = append(l.Addrs, netip.MustParsePrefix(a))
		}
		return l
	}
	all := Interfaces{
		link("red0", "red", "10.0.0.1/24", "10.1.0.1/24", "10.3.0.1/24"),
		link("blue0", "blue", "10.0.0.1/24", "10.1.0.1/24", "10.2.0.1/24"),
		link("blue1", "blue"),
		link("mgmt", "", "10.1.0.1/24", "10.4.0.1/24"),
	}
	for _, tt := range []struct{ own, near, want string }{
		{"10.2.0.1", "", "blue0"},
		{"10.4.0.1", "blue0", "mgmt"},
		{"10.1.0.1", "", "mgmt"},
		{"10.1.0.1", "gone alt-blue1 red0", "blue0"},
		{"10.0.0.1", "", "the VRFs red and blue both have"},
		{"10.9.0.1", "blue0", "no interface"},
	} {
		l, err := all.With(netip.MustParseAddr(tt.own), strings.Fields(tt.near))
		if err == nil && l.Name != tt.want || err != nil && !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("%s near %q: %q, %v; want %q", tt.own, tt.near, l.Name, err, tt.want)
		}
	}
	for _, tt := range []struct{ neighbor, own, near, want string }{
		{"10.0.0.9", "10.4.0.1", "blue1", "blue"},
		{"10.3.0.9", "10.2.0.1", "blue0", "blue"}, // behind a router, although red has the subnet
		{"10.4.0.9", "10.4.0.1", "blue0", ""},
		{"127.0.0.1", "10.2.0.1", "blue0", ""},
	} {
		if got := all.Toward(netip.MustParseAddr(tt.neighbor), netip.MustParseAddr(tt.own), strings.Fields(tt.near)); got.Name != tt.want {
			t.Errorf("%+v: the VRF is %q", tt, got.Name)
		}
	}
}
