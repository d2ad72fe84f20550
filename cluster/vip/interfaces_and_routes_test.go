package vip

import (
	"errors"
	"net/netip"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// TestDumpInterrupted: where addresses change all the time, what was read last is
// used.
func TestDumpInterrupted(t *testing.T) {
	broken := errors.New("broken")
	for _, tt := range []struct {
		name   string
		errs   []error
		reads  int
		result error
	}{
		{"consistent", []error{nil}, 1, nil},
		{"consistent at last", []error{netlink.ErrDumpInterrupted, netlink.ErrDumpInterrupted, nil}, 3, nil},
		{"never consistent", []error{netlink.ErrDumpInterrupted}, 5, nil},
		{"an error", []error{netlink.ErrDumpInterrupted, broken}, 2, broken},
	} {
		reads := 0
		v, err := dump(func() (int, error) {
			reads++
			return reads, tt.errs[min(reads, len(tt.errs))-1]
		})
		if v != tt.reads || err != tt.result {
			t.Errorf("%s: read %d of %d, %v", tt.name, v, tt.reads, err)
		}
	}
}

// TestHeldOnce: of two dumps with the same address the later one counts.
func TestHeldOnce(t *testing.T) {
	on := func(addr string, seconds uint32) Held {
		return Held{Addr: netip.MustParsePrefix(addr), Interface: "eth0", Seconds: seconds}
	}
	held, _ := host.Merged(func() ([]Held, error) {
		return []Held{on("192.0.2.1/32", 7), on("192.0.2.2/32", 7), on("192.0.2.1/32", 5)}, netlink.ErrDumpInterrupted
	}, placeOf)
	if len(held) != 2 || held[0].Addr.String() != "192.0.2.1/32" || held[0].Seconds != 5 || held[1].Interface != "eth0" {
		t.Errorf("%+v", held)
	}
}

// refilled is a socket that is never empty: each look at it brings a frame.
type refilled struct {
	syscall.RawConn
	in, out int
}

func (r refilled) Control(f func(uintptr)) error {
	if _, err := unix.Write(r.in, []byte("frame")); err != nil {
		return err
	}
	f(uintptr(r.out))
	return nil
}

// TestPendingEnds reads from a socket into which frames come faster than they
// are read.
func TestPendingEnds(t *testing.T) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fds[0])
	defer unix.Close(fds[1])
	e := NewNeighborWatcher(nil)
	e.sockets = []*listenSocket{{raw: refilled{in: fds[0], out: fds[1]}}}
	if claims := e.Pending(); len(claims) != 0 {
		t.Errorf("%v", claims)
	}
}
