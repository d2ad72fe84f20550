package watch

import (
	"bytes"
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

func TestIsAnswer(t *testing.T) {
	server, other := packet.Neighbor{MAC: [6]byte{2}}, [6]byte{4}
	pinged := sentProbe{probe: theSuspect.pingAtVIP(), via: server}
	syn := sentProbe{probe: theSuspect.synAtVIP(), via: server}
	for _, c := range []struct {
		name   string
		sent   sentProbe
		from   netip.AddrPort
		echoID uint16
		mac    [6]byte
		want   bool
	}{
		{"an echo reply", pinged, vipPort, firstID, server.MAC, true},
		{"an echo reply by way of a router", pinged, vipPort, firstID, other, true},
		{"an echo reply from another address", pinged, firstPair.Real, firstID, server.MAC, false},
		{"a segment for the port that is the ping's ID", pinged, vipPort, 0, server.MAC, false},
		{"a SYN-ACK", syn, vipPort, 0, server.MAC, true},
		{"a SYN-ACK of another server", syn, vipPort, 0, other, false},
		{"a SYN-ACK from the server's own address", syn, firstPair.Real, 0, server.MAC, false},
	} {
		if got := c.sent.isAnswer(packet.Header{From: c.from, EchoID: c.echoID}, c.mac); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}

// Some firewalls drop a SYN without that option, and a server behind one would seem to lack the VIP.
func TestSYNAtVIPHasSegmentSize(t *testing.T) {
	b := theSuspect.synAtVIP().packet(netip.MustParseAddr("192.0.2.1"), firstID)
	h, _ := packet.Parse(b)
	options, want := b[len(b)-h.Options:], []byte{2, 4, 1460 >> 8, 1460 & 0xff}
	if !h.Opens() || !bytes.Equal(options, want) {
		t.Errorf("got %+v with the options % x, want a SYN with % x", h, options, want)
	}
}
