// Package icmp sends and receives ICMP messages (RFC 792, RFC 4443) for ping checks, for
// witnesses and for the comparison of clocks.
package icmp

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// Types are the numbers of the message types in one address family.
type Types struct{ EchoRequest, EchoReply, Unreachable byte }

// TypesOf returns the types of ICMPv6 or of ICMP.
func TypesOf(v6 bool) Types {
	if v6 {
		return Types{EchoRequest: 128, EchoReply: 129, Unreachable: 1}
	}
	return Types{EchoRequest: 8, EchoReply: 0, Unreachable: 3}
}

// Request returns a request that has an identifier and a sequence number, such as an echo or a
// timestamp request. For ICMPv6 the kernel replaces the checksum.
func Request(typ byte, id, seq uint16, data []byte) []byte {
	m := icmp.Message{Type: ipv4.ICMPType(typ), Body: &icmp.Echo{ID: int(id), Seq: int(seq), Data: data}}
	b, _ := m.Marshal(nil) // fails only for other kinds of Type and Body
	return b
}

// Conn is an ICMP socket. It is safe for concurrent use.
type Conn struct {
	net.PacketConn
	raw syscall.RawConn
}

// Open opens a raw socket, which needs CAP_NET_RAW. It receives only messages of the given
// types, so that a flood of others costs nothing.
func Open(v6 bool, types ...byte) (*Conn, error) {
	c, err := open(v6, unix.SOCK_RAW)
	if err != nil {
		return nil, err
	}
	var only4 ipv4.ICMPFilter
	var only6 ipv6.ICMPFilter
	only4.SetAll(true)
	only6.SetAll(true)
	for _, typ := range types {
		only4.Accept(ipv4.ICMPType(typ))
		only6.Accept(ipv6.ICMPType(typ))
	}
	if v6 {
		err = ipv6.NewPacketConn(c.PacketConn).SetICMPFilter(&only6)
	} else {
		err = ipv4.NewPacketConn(c.PacketConn).SetICMPFilter(&only4)
	}
	if err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("filter of the ICMP socket: %w", err)
	}
	return c, nil
}

// OpenUnprivileged opens the kernel's ping socket, which net.ipv4.ping_group_range permits. It
// sends only echo requests, replaces their identifier, and receives only their replies.
func OpenUnprivileged(v6 bool) (*Conn, error) { return open(v6, unix.SOCK_DGRAM) }

func open(v6 bool, kind int) (*Conn, error) {
	family, protocol := unix.AF_INET, unix.IPPROTO_ICMP
	if v6 {
		family, protocol = unix.AF_INET6, unix.IPPROTO_ICMPV6
	}
	fd, err := unix.Socket(family, kind|unix.SOCK_CLOEXEC, protocol)
	if err != nil {
		return nil, err
	}
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 1<<20) // enough for ten thousand replies at once
	file := os.NewFile(uintptr(fd), "icmp")
	defer file.Close()
	c := new(Conn)
	if c.PacketConn, err = net.FilePacketConn(file); err != nil {
		return nil, err
	}
	c.raw, err = c.PacketConn.(syscall.Conn).SyscallConn()
	return c, err
}

// BindToDevice binds the socket to a VRF or a link. "" means none.
func (c *Conn) BindToDevice(name string) error { return host.BindToDevice(c.raw, name) }

// Connect makes the socket receive only from peer. Receive then also returns the errors that
// routers report about it.
func (c *Conn) Connect(peer netip.Addr) error {
	return c.call(peer, unix.Connect)
}

// Send sends a message and never waits for the network. from is the source address; zero: the
// kernel chooses.
func (c *Conn) Send(from, to netip.Addr, message []byte) error {
	var source []byte
	switch {
	case from.Is4():
		source = unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: from.As4()})
	case from.Is6():
		source = unix.PktInfo6(&unix.Inet6Pktinfo{Addr: from.As16()})
	}
	return c.call(to, func(fd int, to unix.Sockaddr) error { return unix.Sendmsg(fd, message, source, to, unix.MSG_DONTWAIT) })
}

// call makes a system call with the socket and an address.
func (c *Conn) call(addr netip.Addr, f func(fd int, addr unix.Sockaddr) error) (err error) {
	v6 := &unix.SockaddrInet6{Addr: addr.As16()}
	at := unix.Sockaddr(v6)
	if addr.Is4() {
		at = &unix.SockaddrInet4{Addr: addr.As4()}
	} else if addr.Zone() != "" {
		link, err := net.InterfaceByName(addr.Zone())
		if err != nil {
			return fmt.Errorf("interface %s: %v", addr.Zone(), err)
		}
		v6.ZoneId = uint32(link.Index)
	}
	closed := c.raw.Control(func(fd uintptr) { err = f(int(fd), at) })
	return cmp.Or(closed, err)
}

// Receive waits for a message. It returns it without the IP header, in buf, and its sender
// without a zone.
func (c *Conn) Receive(buf []byte) (message []byte, from netip.Addr, _ error) {
	n, sender, err := c.ReadFrom(buf)
	switch sender := sender.(type) {
	case *net.IPAddr:
		from, _ = netip.AddrFromSlice(sender.IP)
	case *net.UDPAddr:
		from, _ = netip.AddrFromSlice(sender.IP)
	}
	return buf[:max(n, 0)], from.Unmap(), err
}
