package ipvs

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
)

// bufferSize is the maximum size of a received message. The kernel sizes the
// parts of a dump accordingly: one part contains about 40 real servers. For each
// part it adds a header, rounds up to a power of two, and may clear all of that
// memory. So the size stays a little below 16 KiB.
const bufferSize = 15 << 10

var native = binary.NativeEndian

// netlinkSocket is a generic netlink socket with reusable buffers. It opens
// itself when needed. After a lost response it opens a new socket, because a
// late response would be mistaken for the response to the next request. It has
// one owner and isn't safe for concurrent use.
type netlinkSocket struct {
	timeout time.Duration

	fd     int // valid if opened is set
	opened bool
	port   uint32 // our port ID, which every response contains
	seq    uint32
	family uint16 // ID of the IPVS family

	out []byte // the request under construction
	in  []byte // the latest part of a response
}

// ensure opens the socket and looks up the family, if necessary.
func (l *netlinkSocket) ensure(ctx context.Context) error {
	if l.opened {
		return nil
	}
	if err := l.open(); err != nil {
		return err
	}
	family, err := l.resolve(ctx)
	if err != nil {
		return errors.Join(err, l.close())
	}
	l.family = family
	return nil
}

func (l *netlinkSocket) open() error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_GENERIC)
	if err != nil {
		return os.NewSyscallError("netlink socket", err)
	}
	l.fd, l.opened = fd, true
	if l.in == nil {
		l.in = make([]byte, bufferSize)
	}
	if err := l.bind(); err != nil {
		return errors.Join(err, l.close())
	}
	return nil
}

func (l *netlinkSocket) bind() error {
	if err := unix.Bind(l.fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return os.NewSyscallError("bind netlink socket", err)
	}
	// Omit the copy of the request from error messages, so that many errors fit
	// into the buffer.
	if err := unix.SetsockoptInt(l.fd, unix.SOL_NETLINK, unix.NETLINK_CAP_ACK, 1); err != nil {
		return os.NewSyscallError("netlink socket option", err)
	}
	addr, err := unix.Getsockname(l.fd)
	if err != nil {
		return os.NewSyscallError("name of netlink socket", err)
	}
	l.port = addr.(*unix.SockaddrNetlink).Pid
	return nil
}

func (l *netlinkSocket) close() error {
	if !l.opened {
		return nil
	}
	l.opened = false
	return os.NewSyscallError("close netlink socket", unix.Close(l.fd))
}

// send sends the request in l.out and empties it.
func (l *netlinkSocket) send() error {
	err := unix.Sendto(l.fd, l.out, unix.MSG_DONTWAIT, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
	l.out = l.out[:0]
	return os.NewSyscallError("send to the kernel", err)
}

// message is one netlink message of a response. Its body is valid until the
// next part is received.
type message struct {
	kind, flags uint16
	seq         uint32
	body        []byte
}

// receive calls each for every received message until each returns last. After
// any error the socket is closed, because the rest of the response may still
// arrive.
func (l *netlinkSocket) receive(ctx context.Context, each func(message) (last bool, err error)) error {
	for {
		last, err := l.receivePart(ctx, each)
		if err != nil {
			return errors.Join(err, l.close())
		}
		if last {
			return nil
		}
	}
}

// receivePart calls each for the messages of one datagram.
func (l *netlinkSocket) receivePart(ctx context.Context, each func(message) (bool, error)) (last bool, err error) {
	b, err := l.datagram(ctx)
	if err != nil {
		return false, err
	}
	for len(b) >= unix.NLMSG_HDRLEN {
		n := int(native.Uint32(b))
		if n < unix.NLMSG_HDRLEN || n > len(b) {
			return false, errMalformed
		}
		if native.Uint32(b[12:]) == l.port {
			// Process all messages, so that nothing remains of this datagram. Only an end
			// message may occur before the last one.
			end, err := each(message{native.Uint16(b[4:]), native.Uint16(b[6:]), native.Uint32(b[8:]), b[unix.NLMSG_HDRLEN:n]})
			if err != nil {
				return false, err
			}
			last = last || end
		}
		b = b[min((n+3)&^3, len(b)):]
	}
	return last, nil
}

// datagram returns the next datagram of the kernel. The kernel responds before send
// returns, so it almost never has to wait.
func (l *netlinkSocket) datagram(ctx context.Context) ([]byte, error) {
	deadline := time.Time{}
	for {
		n, from, err := unix.Recvfrom(l.fd, l.in, unix.MSG_DONTWAIT|unix.MSG_TRUNC)
		switch {
		case err == unix.EINTR:
		case err == unix.EAGAIN:
			if deadline.IsZero() {
				deadline = time.Now().Add(l.timeout)
			}
			if err := l.wait(ctx, deadline); err != nil {
				return nil, err
			}
		case err != nil:
			return nil, os.NewSyscallError("receive from the kernel", err)
		case from.(*unix.SockaddrNetlink).Pid != 0: // any process may send to this socket
		case n > len(l.in):
			return nil, errors.New("an answer of the kernel is longer than the buffer")
		default:
			return l.in[:n], nil
		}
	}
}

// wait returns when there may be something to receive. It checks ctx a few
// times per second, which is sufficient because it only waits long if a
// response is lost.
func (l *netlinkSocket) wait(ctx context.Context, deadline time.Time) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	left := time.Until(deadline)
	if left <= 0 {
		return fmt.Errorf("%w within %v", table.ErrTimeout, l.timeout)
	}
	ms := int(min(left, 200*time.Millisecond)/time.Millisecond) + 1
	_, err := unix.Poll([]unix.PollFd{{Fd: int32(l.fd), Events: unix.POLLIN}}, ms)
	if err != nil && err != unix.EINTR {
		return os.NewSyscallError("poll netlink socket", err)
	}
	return nil
}
