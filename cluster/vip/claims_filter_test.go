package vip

import (
	"net/netip"
	"testing"

	"golang.org/x/net/bpf"
)

func TestOnlyClaimsPass(t *testing.T) {
	v4, v6 := netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("2001:db8::100")
	arpFrom := func(a netip.Addr) []byte { return arp(arpRequest, [6]byte{2}, a, [6]byte{}, a.Next()) }
	ipv6 := func(protocol, kind byte, target netip.Addr) []byte {
		return append([]byte{6: protocol, 40: kind, 47: 0}, target.AsSlice()...)
	}
	four, six := []netip.Addr{v4.Prev(), v4}, []netip.Addr{v6.Prev(), v6}
	for name, c := range map[string]struct {
		addrs  []netip.Addr
		packet []byte
		want   bool
	}{
		"ARP from a VIP":                    {four, arpFrom(v4), true},
		"ARP from another address":          {four, arpFrom(v4.Next()), false},
		"any ARP with many VIPs":            {make4(maxFilter + 1), arpFrom(v4), true},
		"an advertisement of a VIP":         {six, ipv6(protoICMPv6, icmpAdvertisement, v6), true},
		"an advertisement of another one":   {six, ipv6(protoICMPv6, icmpAdvertisement, v6.Next()), false},
		"a solicitation":                    {six, ipv6(protoICMPv6, icmpAdvertisement-1, v6), false},
		"another protocol that looks alike": {six, ipv6(17, icmpAdvertisement, v6), false},
	} {
		machine, err := bpf.NewVM(onlyClaims(c.addrs))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if n, err := machine.Run(c.packet); err != nil || (n > 0) != c.want {
			t.Errorf("%s: %d bytes pass, %v; want it to pass: %t", name, n, err, c.want)
		}
	}
}
