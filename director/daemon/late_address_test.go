package daemon

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/realserver/host"
)

func TestAddressIsLate(t *testing.T) {
	join := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.3:7946"), netip.MustParseAddrPort("192.0.2.4:7946")}
	for own, want := range map[string][2]bool{ // by hand, under systemd
		"127.0.0.1/8":  {true, true},
		"fd00::3/64":   {true, true},
		"10.0.0.3/24":  {false, true},
		"192.0.2.9/24": {false, false},
		"192.0.2.3/32": {false, false},
	} {
		links := host.Interfaces{{Addrs: []netip.Prefix{netip.MustParsePrefix(own)}}}
		if got := [2]bool{addressIsLate(links, join, false), addressIsLate(links, join, true)}; got != want {
			t.Errorf("with %s: got %v, want %v", own, got, want)
		}
	}
}
