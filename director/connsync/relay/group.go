package relay

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// bindGroup opens a socket that gets only what is sent to a group; package net would bind it to all addresses. It
// returns the group with the port that the kernel has chosen.
func bindGroup(group netip.AddrPort, link int, prepare func(fd int) error) (*os.File, netip.AddrPort, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, group, err
	}
	membership := &unix.IPMreqn{Multiaddr: group.Addr().As4(), Ifindex: int32(link)}
	err = errors.Join(prepare(fd),
		unix.Bind(fd, &unix.SockaddrInet4{Addr: group.Addr().As4(), Port: int(group.Port())}),
		unix.SetsockoptIPMreqn(fd, unix.IPPROTO_IP, unix.IP_ADD_MEMBERSHIP, membership),
		unix.SetsockoptIPMreqn(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_IF, membership))
	bound, nameErr := unix.Getsockname(fd)
	if err := errors.Join(err, nameErr); err != nil {
		_ = unix.Close(fd)
		return nil, group, err
	}
	file := os.NewFile(uintptr(fd), "udp") // a socket that blocks stays out of Go's poller
	_ = unix.SetNonblock(fd, true)
	return file, netip.AddrPortFrom(group.Addr(), uint16(bound.(*unix.SockaddrInet4).Port)), nil
}

// listenGroup is like bindGroup, for a socket with deadlines.
func listenGroup(group netip.AddrPort, link int, prepare func(fd int) error) (*net.UDPConn, netip.AddrPort, error) {
	file, group, err := bindGroup(group, link, prepare)
	if err != nil {
		return nil, group, err
	}
	defer file.Close()
	c, err := net.FilePacketConn(file)
	udp, _ := c.(*net.UDPConn)
	return udp, group, err
}

func allowAnySource(fd int) error {
	return unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TRANSPARENT, 1)
}

// sendFrom sends a message on lo. A source that this machine doesn't have needs allowAnySource.
func sendFrom(socket *net.UDPConn, source netip.Addr, to netip.AddrPort, message []byte) error {
	info := unix.PktInfo4(&unix.Inet4Pktinfo{Ifindex: loopback, Spec_dst: source.As4()})
	_, _, err := socket.WriteMsgUDPAddrPort(message, info, to)
	return err
}

// enlargeBuffer makes room for messages that wait. In a container it may get less.
func enlargeBuffer(fd, size int) error {
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, size) == nil {
		return nil
	}
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, size)
}

func control(c syscall.Conn, f func(fd int) error) (failed error) {
	raw, err := c.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { failed = f(int(fd)) })
	}
	return errors.Join(err, failed)
}
