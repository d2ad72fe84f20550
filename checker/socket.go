package checker

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// socket is a socket in Go's poller. It avoids system calls that package net makes for every
// connection and that a check does not need. It implements net.Conn for crypto/tls and for
// protocol libraries.
type socket struct {
	file  socketFile
	raw   syscall.RawConn
	phase phase

	until time.Time       // latest deadline
	over  <-chan struct{} // closed when the check is canceled
	stop  func() bool     // cancels the wait for over

	certUntil          time.Time // as in Result, set by the TLS handshake
	onNeverEstablished func()    // if not nil, Close calls it when the connection was never established
}

// socketFile is an *os.File, or a coroutine.
type socketFile interface {
	io.Closer
	SetDeadline(time.Time) error
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

// phase is the phase of a check, for use in the reason of a failure.
type phase string

const (
	connecting  phase = "while connecting"
	handshaking phase = "in the TLS handshake"
	waiting     phase = "while waiting for the answer"
	reading     phase = "while reading the answer"
)

// dial creates a non-blocking socket and starts to connect it. mark is the firewall mark of
// its packets; 0: none. from is the source address; zero: the kernel chooses.
// vrf is the result of vrfs.of.
func dial(protocol int, mark uint32, vrf string, from netip.Addr, target netip.AddrPort) (fd int, _ error) {
	zone, err := zoneID(target.Addr().Unmap())
	if err != nil {
		return -1, err
	}
	family, kind := unix.AF_INET, unix.SOCK_STREAM
	if target.Addr().Unmap().Is6() {
		family = unix.AF_INET6
	}
	if protocol == unix.IPPROTO_UDP {
		kind = unix.SOCK_DGRAM
	}
	fd, err = unix.Socket(family, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, protocol)
	if err != nil {
		return -1, socketError(err)
	}
	// Close resets an SCTP connection, because a normal shutdown would wait for a dead peer,
	// and a marked one, because IPVS then forgets which real server the local port belongs to
	// (conn_reuse_mode). After a FIN, IPVS remembers it for two minutes.
	if protocol == unix.IPPROTO_SCTP || mark != 0 {
		linger(fd)
	}
	if mark != 0 {
		if err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_MARK, int(mark)); err != nil {
			err = localError(fmt.Sprintf("mark the check's packets: %v (path vip needs CAP_NET_ADMIN)", err))
		}
	}
	if err == nil {
		err = bindToVRF(fd, vrf)
	}
	if err == nil && from.IsValid() {
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) // connect chooses the port from a larger set than bind
		err = unix.Bind(fd, sockaddr(from, 0))
	}
	if err == nil {
		err = rawConnect(fd, target, zone)
	}
	if err != nil && err != unix.EINPROGRESS {
		_ = unix.Close(fd)
		return -1, err
	}
	return fd, nil
}

// linger makes close reset the connection, so that the director does not keep it in
// TIME_WAIT.
func linger(fd int) {
	reset := unix.Linger{Onoff: 1}
	_, _, _ = unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_LINGER, uintptr(unsafe.Pointer(&reset)), unix.SizeofLinger, 0)
}

// socketErrno returns the error of a failed connection, or nil.
func socketErrno(fd int) error {
	code, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)
	if err == nil && code != 0 {
		return syscall.Errno(code)
	}
	return err
}

// connect opens a connection to target. Reads and writes fail at the deadline, or as soon
// as ctx ends.
func (e *env) connect(ctx context.Context, spec *Spec, target netip.AddrPort, until time.Time, t *transcript) (*socket, error) {
	protocol, name := unix.IPPROTO_TCP, "tcp"
	if spec.Protocol == "sctp" {
		protocol, name = unix.IPPROTO_SCTP, "sctp"
	}
	t.note("connect %s %s, timeout %s", name, target, spec.Timeout)
	s, err := e.open(ctx, protocol, spec, target, until)
	if err != nil {
		return nil, err
	}
	if err := s.established(); err != nil {
		_ = s.Close()
		return nil, err
	}
	if t != nil {
		t.done("connected from %s", s.local())
	}
	return s, nil
}

// open starts a connection to target.
func (e *env) open(ctx context.Context, protocol int, spec *Spec, target netip.AddrPort, until time.Time) (*socket, error) {
	if spec.Mark != 0 {
		return e.openMarked(ctx, protocol, spec, target, until)
	}
	fd, err := e.dial(protocol, spec, target)
	if err != nil {
		return nil, err
	}
	return adopt(ctx, fd, until)
}

// dial starts a connection to target that has no firewall mark.
func (e *env) dial(protocol int, spec *Spec, target netip.AddrPort) (fd int, _ error) {
	vrf, err := e.vrfs.of(spec, target.Addr())
	if err != nil {
		return -1, err
	}
	return dial(protocol, 0, vrf, spec.Source, target)
}

// adopt returns a socket for fd and takes ownership of fd.
func adopt(ctx context.Context, fd int, until time.Time) (*socket, error) {
	file := os.NewFile(uintptr(fd), "")
	s := &socket{file: file, phase: connecting, until: until, over: ctx.Done()}
	var err error
	if s.raw, err = file.SyscallConn(); err == nil {
		err = s.file.SetDeadline(until)
	}
	if err != nil {
		_ = s.file.Close()
		return nil, err
	}
	s.stop = context.AfterFunc(ctx, func() { _ = s.file.SetDeadline(time.Unix(1, 0)) })
	return s, nil
}

// established waits until the connection is established. It looks at the state before it
// waits, because the poller does not report events from before the wait.
func (s *socket) established() error {
	var err error
	if e := s.raw.Write(func(fd uintptr) bool {
		if _, err = syscall.Getpeername(int(fd)); err == unix.ENOTCONN {
			err = cmp.Or(socketErrno(int(fd)), err)
		}
		return err != unix.ENOTCONN
	}); e != nil {
		return e
	}
	if err == nil {
		s.phase = waiting
	}
	return err
}

// linger makes Close reset the connection.
func (s *socket) linger() { _ = s.raw.Control(func(fd uintptr) { linger(int(fd)) }) }

// addr returns the local or remote address of the connection, as read by of. The
// functions of package unix would make a second system call, and not a raw one.
func (s *socket) addr(of func(fd int) (syscall.Sockaddr, error)) (end netip.AddrPort) {
	_ = s.raw.Control(func(fd uintptr) {
		if sa, err := of(int(fd)); err == nil {
			end = addrPort(sa)
		}
	})
	return end
}

func (s *socket) local() netip.AddrPort  { return s.addr(syscall.Getsockname) }
func (s *socket) remote() netip.AddrPort { return s.addr(syscall.Getpeername) }

// Close implements net.Conn.
func (s *socket) Close() error {
	s.stop()
	if s.onNeverEstablished != nil && s.phase == connecting {
		s.onNeverEstablished()
	}
	return s.file.Close()
}

// deadline sets a deadline. A library can set one that is earlier than that of the check,
// but not a later one. The check may be canceled while the deadline is being set.
func (s *socket) deadline(set func(time.Time) error, t time.Time) error {
	if t.IsZero() || t.After(s.until) {
		t = s.until
	}
	err := set(t)
	select {
	case <-s.over:
		return set(time.Unix(1, 0))
	default:
		return err
	}
}

// Read implements net.Conn.
func (s *socket) Read(p []byte) (int, error) {
	n, err := whenReady(s.raw.Read, unix.SYS_READ, p)
	if n == 0 && err == nil && len(p) > 0 {
		err = io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (s *socket) Write(p []byte) (written int, _ error) {
	for {
		n, err := whenReady(s.raw.Write, unix.SYS_WRITE, p[written:])
		if written += n; err != nil || written == len(p) {
			return written, err
		}
	}
}

// whenReady calls rawIO as soon as the socket is ready. wait is a method of socket.raw.
func whenReady(wait func(func(uintptr) bool) error, call uintptr, p []byte) (n int, err error) {
	late := wait(func(fd uintptr) bool {
		n, err = rawIO(call, int(fd), p)
		return err != unix.EAGAIN
	})
	return max(n, 0), cmp.Or(late, err)
}

// The other methods of net.Conn.
func (s *socket) LocalAddr() net.Addr               { return net.TCPAddrFromAddrPort(s.local()) }
func (s *socket) RemoteAddr() net.Addr              { return net.TCPAddrFromAddrPort(s.remote()) }
func (s *socket) SetDeadline(t time.Time) error     { return s.deadline(s.file.SetDeadline, t) }
func (s *socket) SetReadDeadline(t time.Time) error { return s.deadline(s.file.SetReadDeadline, t) }

func (s *socket) SetWriteDeadline(t time.Time) error { return s.deadline(s.file.SetWriteDeadline, t) }

// socketError returns the error for a socket that the kernel does not provide, with a hint
// how to fix it if there is one. The target is never the cause.
func socketError(err error) error {
	switch err {
	case unix.EPROTONOSUPPORT, unix.ESOCKTNOSUPPORT:
		return localError("this kernel doesn't support the protocol (sctp: modprobe sctp)")
	case unix.EAFNOSUPPORT:
		return localError("this kernel has no IPv6")
	case unix.EMFILE, unix.ENFILE:
		return localError("the director has no file descriptor left (raise LimitNOFILE)")
	}
	return localError("open a socket: " + err.Error())
}

// zoneID returns the interface index of a link-local address, or 0 for other
// addresses.
func zoneID(addr netip.Addr) (uint32, error) {
	if addr.Zone() == "" {
		return 0, nil
	}
	link, err := net.InterfaceByName(addr.Zone())
	if err != nil {
		return 0, fmt.Errorf("interface %s: %v", addr.Zone(), err)
	}
	return uint32(link.Index), nil
}

// sockaddr returns an address without a port. zone is the result of zoneID.
func sockaddr(a netip.Addr, zone uint32) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4()}
	}
	return &unix.SockaddrInet6{Addr: a.As16(), ZoneId: zone}
}

func addrPort(sa syscall.Sockaddr) netip.AddrPort {
	switch sa := sa.(type) {
	case *syscall.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(sa.Addr), uint16(sa.Port))
	case *syscall.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(sa.Addr), uint16(sa.Port))
	}
	return netip.AddrPort{}
}

// The raw functions below make system calls without notifying Go's scheduler. This is
// safe because the sockets are non-blocking, so no other goroutine could use the
// processor in the meantime. With a notification, the runtime would wake its monitor
// thread at the first call of each group. That thread then takes the processor away
// and gives it back repeatedly, which was a third of the CPU time of a check in the lab.

func rawConnect(fd int, target netip.AddrPort, zone uint32) error {
	var be [2]byte
	binary.BigEndian.PutUint16(be[:], target.Port())
	port := binary.NativeEndian.Uint16(be[:])
	if target.Addr().Unmap().Is4() {
		to := unix.RawSockaddrInet4{Family: unix.AF_INET, Port: port, Addr: target.Addr().Unmap().As4()}
		_, _, errno := unix.RawSyscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&to)), unix.SizeofSockaddrInet4)
		return asError(errno)
	}
	to := unix.RawSockaddrInet6{Family: unix.AF_INET6, Port: port, Addr: target.Addr().As16(), Scope_id: zone}
	_, _, errno := unix.RawSyscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&to)), unix.SizeofSockaddrInet6)
	return asError(errno)
}

// rawIO reads or writes: call is unix.SYS_READ or unix.SYS_WRITE.
func rawIO(call uintptr, fd int, b []byte) (int, error) {
	n, _, errno := unix.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	return int(n), asError(errno)
}

func rawClose(fd int) { _, _, _ = unix.RawSyscall(unix.SYS_CLOSE, uintptr(fd), 0, 0) }

// rawEpoll returns the pending events without waiting.
func rawEpoll(fd int, events []unix.EpollEvent) (int, error) {
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(events))), uintptr(len(events)), 0, 0, 0)
	return int(n), asError(errno)
}

func asError(errno syscall.Errno) error {
	if errno == 0 {
		return nil
	}
	return errno
}
