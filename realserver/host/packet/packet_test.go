package packet

import (
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"
)

func TestBuildAndParse(t *testing.T) {
	for _, text := range []string{"192.0.2.1:4000", "[2001:db8::1]:4000"} {
		from := netip.MustParseAddrPort(text)
		to := netip.AddrPortFrom(from.Addr().Next(), 80)
		for protocol, payload := range map[byte][]byte{unix.IPPROTO_TCP: TCP(from, to, SYN), unix.IPPROTO_UDP: UDP(from, to, []byte("odd"))} {
			b := IP(protocol, from.Addr(), to.Addr(), payload)
			h, ok := Parse(b)
			if !ok || h.From != from || h.To != to || h.Protocol != protocol || h.Opens() != (protocol == unix.IPPROTO_TCP) {
				t.Errorf("%s, protocol %d: %+v", text, protocol, h)
			}
			if TransportChecksum(protocol, from.Addr(), to.Addr(), payload) != 0 || from.Addr().Is4() && Checksum(b[:20]) != 0 {
				t.Errorf("%s, protocol %d: a checksum is wrong", text, protocol)
			}
		}
	}
}
