package passive

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// FuzzReceive sends a packet after a good one: nothing of the first may show in the result for the second.
func FuzzReceive(f *testing.F) {
	good := []byte{0: 0x45, 12: 192, 0, 2, 1, 20: 0, 80, 39: 0}
	f.Add(good)
	f.Add(good[:21])
	f.Add([]byte{0: 0x4f, 63: 0})
	f.Add([]byte{0: 0x60, 8: 0xfd, 41: 80})
	f.Add([]byte{})
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		f.Fatal(err)
	}
	r := resets{sockets: map[uint16]packet.Socket{unix.ETH_P_IP: packet.Socket(pair[0])}}
	defer r.close()
	defer unix.Close(pair[1])
	f.Fuzz(func(t *testing.T, raw []byte) {
		raw = raw[:min(len(raw), 1500)]
		for _, b := range [][]byte{good, raw} {
			if _, err := unix.Write(pair[1], b); err != nil {
				t.Fatal(err)
			}
		}
		want := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:80")}
		if h, ok := packet.Parse(raw); ok {
			want = append(want, h.From)
		}
		if got := r.receive(); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

// The zero Socket is the standard input.
func TestOnlyOpenSocketsAreClosed(t *testing.T) {
	synctest.Test(t, func(*testing.T) { new(resets).close() })
	if _, err := unix.FcntlInt(0, unix.F_GETFD, 0); err != nil {
		t.Errorf("file descriptor 0: %v", err)
	}
}
