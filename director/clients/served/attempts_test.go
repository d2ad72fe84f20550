package served

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// clientPacket returns a packet from a client's port: S a SYN, N one with a new sequence number, s that of a scanner, Y the
// answer to a SYN, A an ACK, R a reset, D data, U UDP.
func clientPacket(kind byte, client netip.Addr, port uint16) []byte {
	flags := map[byte]byte{'S': packet.SYN, 'N': packet.SYN, 's': packet.SYN, 'Y': packet.SYN | packet.ACK, 'A': packet.ACK, 'D': packet.ACK, 'R': packet.RST}[kind]
	raw := tcpPacket(netip.AddrPortFrom(client, port), netip.AddrPortFrom(client.Next(), 80), flags)
	header := len(raw) - 20
	switch kind {
	case 'N':
		raw[header+4]++
		fallthrough
	case 'S':
		raw[header+12] = 0xa0 // with options
	case 'D':
		return append(raw, make([]byte, 200)...)
	case 'U':
		return append(ipHeader(unix.IPPROTO_UDP, client, client.Next()), raw[header:header+8]...)
	}
	return raw
}

var clients = map[uint16]netip.Addr{unix.ETH_P_IP: netip.MustParseAddr("192.0.2.1"), unix.ETH_P_IPV6: netip.MustParseAddr("2001:db8::1")}

// filtered returns a function that tries the filter on a pair of Unix sockets, without its tests of the link.
func filtered(t *testing.T, protocol uint16, share float64) func(raw []byte) bool {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { packet.Close(packet.Socket(pair[0]), packet.Socket(pair[1])) })
	program := attemptFilter(protocol, share)
	if err := packet.Socket(pair[1]).Attach(slices.Delete(program, len(program)-len(packet.FromOtherMachines), len(program)-1)); err != nil {
		t.Fatal(err)
	}
	return func(raw []byte) bool {
		_, _ = unix.Write(pair[0], raw)
		n, _ := unix.Read(pair[1], make([]byte, 1))
		return n > 0
	}
}

func TestAttempts(t *testing.T) {
	for protocol, client := range clients {
		passes := filtered(t, protocol, 1)
		for packets, want := range map[string]string{
			"S": "false", "SS": "false", "SA": "true", "SR": "true", "SSAA": "true", "SAN": "true false", "UU": "true/udp",
			"UUU": "true/udp true/udp",
			"SD":  "false", "SY": "false", "sA": "", "A": "", "Y": "",
		} {
			a := Attempts{flows: map[clientFlow]int{}, senders: map[clientFlow]time.Time{}}
			for i, kind := range []byte(packets) {
				if raw := clientPacket(kind, client, 4000); passes(raw) {
					a.add(raw, time.Unix(int64(i), 0))
				}
			}
			var got []string
			for _, at := range a.List {
				got = append(got, fmt.Sprint(at.Answered)+strings.TrimPrefix(at.To.String(), netip.AddrPortFrom(client.Next(), 80).String()))
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s from %s: %q, want %q", packets, client, got, want)
			}
		}
	}
}

// A smaller share has all packets of some clients, and blames none whose answer it may have missed.
func TestShareOfAttempts(t *testing.T) {
	for protocol, client := range clients {
		a := Attempts{Share: 1, flows: map[clientFlow]int{}, senders: map[clientFlow]time.Time{}}
		a.add(clientPacket('S', client, 1), time.Time{})
		a.add(clientPacket('S', client, 2), time.Time{})
		a.add(clientPacket('A', client, 2), time.Time{})
		a.thin(nil)
		passes := filtered(t, protocol, a.Share)
		for port := uint16(32768); port < 32768+2000; port += 2 {
			for _, kind := range []byte("SA") {
				if raw := clientPacket(kind, client, port); passes(raw) {
					a.add(raw, time.Time{})
				}
			}
		}
		if n := len(a.List); n < 230 || n > 270 || slices.ContainsFunc(a.List, func(at Attempt) bool { return !at.Answered }) {
			t.Errorf("%s: %d of 1,000 clients, want a quarter, all with an answer", client, n)
		}
	}
}

func FuzzAttempts(f *testing.F) {
	f.Add(clientPacket('S', clients[unix.ETH_P_IP], 1))
	f.Fuzz(func(t *testing.T, raw []byte) {
		a := Attempts{flows: map[clientFlow]int{}, senders: map[clientFlow]time.Time{}}
		if a.add(raw, time.Time{}); len(a.List) > 0 && !a.List[0].To.Addr.IsValid() {
			t.Errorf("%+v", a.List)
		}
	})
}
