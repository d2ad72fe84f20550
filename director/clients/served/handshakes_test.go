package served

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

func ipHeader(protocol byte, from, to netip.Addr) []byte {
	if from.Is4() {
		return slices.Concat([]byte{0x45, 0, 0, 0, 0, 0, 0x40, 0, 64, protocol, 0, 0}, from.AsSlice(), to.AsSlice())
	}
	return slices.Concat([]byte{0x60, 0, 0, 0, 0, 0, protocol, 64}, from.AsSlice(), to.AsSlice())
}

func tcpPacket(from, to netip.AddrPort, flags byte) []byte {
	b := binary.BigEndian.AppendUint16(ipHeader(unix.IPPROTO_TCP, from.Addr(), to.Addr()), from.Port())
	return append(binary.BigEndian.AppendUint16(b, to.Port()), 1, 2, 3, 4, 0, 0, 0, 0, 0x50, flags, 0, 0, 0, 0, 0, 0)
}

var (
	incoming = &unix.SockaddrLinklayer{Pkttype: unix.PACKET_HOST, Hatype: unix.ARPHRD_NONE}
	outgoing = &unix.SockaddrLinklayer{Pkttype: unix.PACKET_OUTGOING, Hatype: unix.ARPHRD_ETHER}
)

// TestHandshakes sends the frames through the kernel's filter, too.
func TestHandshakes(t *testing.T) {
	mac := [6]byte{2, 0, 0, 0, 0, 7}
	for _, addrs := range [][3]string{
		{"198.51.100.1:4000", "192.0.2.10:80", "192.0.2.21:80"},
		{"[2001:db8:1::1]:4000", "[2001:db8::10]:80", "[2001:db8::21]:80"},
	} {
		client, vip, real := netip.MustParseAddrPort(addrs[0]), netip.MustParseAddrPort(addrs[1]), netip.MustParseAddrPort(addrs[2])
		syn, otherPort := tcpPacket(client, vip, packet.SYN), netip.AddrPortFrom(real.Addr(), 8080)
		tunnel := func(protocol byte, header int) []byte {
			return slices.Concat(ipHeader(protocol, vip.Addr(), real.Addr()), make([]byte, header), syn)
		}
		for name, tt := range map[string]struct {
			raw []byte
			to  netip.AddrPort
		}{
			"dr":                {syn, vip},
			"nat":               {tcpPacket(client, otherPort, packet.SYN), otherPort},
			"snat":              {tcpPacket(netip.AddrPortFrom(vip.Addr(), client.Port()), real, packet.SYN), real},
			"snat, new port":    {tcpPacket(netip.AddrPortFrom(vip.Addr(), 1024), real, packet.SYN), real},
			"ipip":              {tunnel(unix.IPPROTO_IPIP, 0), real},
			"gre":               {tunnel(unix.IPPROTO_GRE, 4), real},
			"gre with checksum": {tunnel(unix.IPPROTO_GRE, 8), real},
			"gue":               {tunnel(unix.IPPROTO_UDP, 12), real},
			"gue with remcsum":  {tunnel(unix.IPPROTO_UDP, 20), real},
		} {
			h, frame := newHandshakes(true), slices.Concat(mac[:], make([]byte, 8), tt.raw)
			if !passes(t, tt.raw) || passes(t, tcpPacket(client, vip, packet.ACK)) {
				t.Errorf("%s to %s: the filter must accept the SYN, and no ACK", name, vip)
			}
			if h.add(frame, outgoing) != nil || h.add(syn, incoming) != nil {
				t.Errorf("%s to %s: a connection from one packet", name, vip)
			}
			c := h.add(frame, outgoing)
			if want := (Handshake{Client: client, Virtual: vip, To: tt.to, MAC: mac}); c == nil || *c != want {
				t.Fatalf("%s: got %v, want %v", name, c, want)
			}
			if h.add(frame, outgoing) != nil { // on a bond and on its port
				t.Errorf("%s to %s: the same SYN counts twice", name, vip)
			}
			if h.add(tcpPacket(client, vip, packet.FIN|packet.ACK), incoming) != c || !c.Ended {
				t.Errorf("%s to %s: a FIN doesn't end it", name, vip)
			}
		}
	}
}

// passes tries the filter on a pair of Unix sockets. These have no link type, so the filter's load of it is left out.
func passes(t *testing.T, raw []byte) bool {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pair[0])
	defer unix.Close(pair[1])
	program := slices.Delete(handshakeFilter(innerOffsets), 1, 2)
	if err := packet.Socket(pair[1]).Attach(program); err != nil {
		t.Fatal(err)
	}
	_, _ = unix.Write(pair[0], raw)
	n, _ := unix.Read(pair[1], make([]byte, 200))
	return n == len(raw)
}

func FuzzHandshakes(f *testing.F) {
	syn := tcpPacket(netip.MustParseAddrPort("198.51.100.1:4000"), netip.MustParseAddrPort("192.0.2.10:80"), packet.SYN)
	f.Add(syn, append(make([]byte, ethernetHeader), syn...))
	f.Fuzz(func(t *testing.T, in, out []byte) {
		h := newHandshakes(true)
		h.add(in, incoming)
		if c := h.add(out, outgoing); c != nil && (!c.Client.IsValid() || !c.Virtual.IsValid() || !c.To.IsValid()) {
			t.Errorf("%+v", c)
		}
	})
}
