package checker

import (
	"io"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"
)

// fullListener listens with a full queue.
func fullListener(t *testing.T) netip.AddrPort {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	if err := unix.Listen(fd, 0); err != nil {
		t.Fatal(err)
	}
	sa, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	target := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), uint16(sa.(*unix.SockaddrInet4).Port))
	for range 4 {
		s, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Close(s) })
		if err := unix.Connect(s, sa); err != nil && err != unix.EINPROGRESS {
			t.Fatal(err)
		}
	}
	return target
}

func TestSCTPUnavailableIsVoid(t *testing.T) {
	spec := Spec{Type: Connect, Protocol: "sctp", Target: rawServer(t, mute)} // only TCP listens
	if r := Once(t.Context(), spec, nil, io.Discard); !r.Refused && !r.Void {
		t.Errorf("got %+v", r)
	}
}
