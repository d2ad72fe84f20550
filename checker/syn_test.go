package checker

import (
	"net/netip"
	"slices"
	"testing"
)

func TestAnswerTo(t *testing.T) {
	syn := tcpSegment(netip.MustParseAddrPort("192.0.2.1:4000"), netip.MustParseAddrPort("192.0.2.2:80"), 0xffffffff, tcpSYN)
	ipv4 := []byte{0: 0x46, 23: 0}
	for name, tt := range map[string]struct {
		segment []byte
		want    byte
	}{
		"accepted":            {[]byte{13: tcpSYN | tcpACK, 19: 0}, tcpSYN},
		"refused":             {[]byte{13: tcpRST | tcpACK, 19: 0}, tcpRST},
		"for another SYN":     {[]byte{11: 1, 13: tcpRST | tcpACK, 19: 0}, 0},
		"a reset without ACK": {[]byte{13: tcpRST, 19: 0}, 0},
		"cut short":           {[]byte{13: tcpSYN | tcpACK}, 0},
	} {
		four, six := answerTo(syn, slices.Concat(ipv4, tt.segment), true), answerTo(syn, tt.segment, false)
		if four != tt.want || six != tt.want {
			t.Errorf("%s: got %d with IPv4 and %d with IPv6, want %d", name, four, six, tt.want)
		}
	}
}
