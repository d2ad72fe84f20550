package packet

import (
	"net"
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestFindNeighbor(t *testing.T) {
	table := []netlink.Neigh{
		{LinkIndex: 1, IP: net.IP{192, 0, 2, 1}, HardwareAddr: net.HardwareAddr{2, 0, 0, 0, 0, 1}},
		{LinkIndex: 2, IP: net.IP{192, 0, 2, 2}}, // it has not answered there
		{LinkIndex: 3, IP: net.IP{192, 0, 2, 2}, HardwareAddr: net.HardwareAddr{2, 0, 0, 0, 0, 2}},
	}
	got, _ := FindNeighbor(table, netip.MustParseAddr("192.0.2.2"))
	if want := (Neighbor{3, [6]byte{2, 0, 0, 0, 0, 2}}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOnlyAnEchoHasAnID(t *testing.T) {
	addr, header := netip.MustParseAddr("192.0.2.1"), []byte{0, 0, 0, 0, 0, 7, 0, 1}
	for _, c := range []struct {
		name   string
		packet []byte
		want   uint16
	}{
		{"an echo reply", IP(unix.IPPROTO_ICMP, addr, addr, header), 7},
		{"its beginning", IP(unix.IPPROTO_ICMP, addr, addr, header)[:24], 0},
		{"UDP", IP(unix.IPPROTO_UDP, addr, addr, header), 0},
	} {
		if h, _ := Parse(c.packet); h.EchoID != c.want {
			t.Errorf("%s: got %d, want %d", c.name, h.EchoID, c.want)
		}
	}
}
