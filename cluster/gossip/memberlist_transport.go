package gossip

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

const (
	socketBuffer = 1 << 20
	// classControl is DSCP CS6 (network control), as VRRP uses it.
	classControl = 0xc0
	// maxSegment fits the smallest MTU of IPv6. A switch silently drops frames that are larger than its own MTU.
	maxSegment = 1200

	// Anyone who can reach the port can open streams, and memberlist keeps the
	// received data in memory until it can decrypt it. The state of 17
	// directors is less than 20 KB, and its exchange takes milliseconds.
	maxInbound     = 32
	maxStreamBytes = 256 << 10
)

// network is a memberlist transport for UDP and TCP on one address. It replaces
// memberlist's NetTransport, which allocates 64 KiB for each received packet,
// may block forever in a write, does not cancel streams and dials on shutdown,
// and sends its packets as best effort (no DSCP).
type network struct {
	addr    netip.Addr
	near    []string                 // see Options.Interfaces
	vrf     atomic.Pointer[host.VRF] // of addr
	udp     *net.UDPConn
	raw     syscall.RawConn // of udp
	tcp     *net.TCPListener
	packets chan *memberlist.Packet
	streams chan net.Conn
	serve   func(*stream) // gets the streams that aren't memberlist's
	done    context.Context
	stop    context.CancelFunc
	wg      sync.WaitGroup
}

func listenNet(ctx context.Context, at netip.AddrPort, near []string, serve func(*stream)) (*network, error) {
	vrf, err := host.VRFWith(at.Addr(), near)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Err: err}
	}
	n := &network{addr: at.Addr(), near: near, serve: serve, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn)}
	n.vrf.Store(&vrf)
	lc := net.ListenConfig{Control: n.control}
	l, err := lc.Listen(ctx, "tcp", at.String())
	if err != nil {
		return nil, err
	}
	c, err := lc.ListenPacket(ctx, "udp", at.String())
	if err != nil {
		_ = l.Close()
		return nil, err
	}
	n.udp, n.tcp = c.(*net.UDPConn), l.(*net.TCPListener)
	n.raw, _ = n.udp.SyscallConn()        // it fails only without a socket
	_ = n.udp.SetReadBuffer(socketBuffer) // the kernel may limit it
	_ = n.udp.SetWriteBuffer(socketBuffer)
	n.done, n.stop = context.WithCancel(context.Background())
	n.wg.Go(n.readPackets)
	n.wg.Go(n.accept)
	n.wg.Go(n.followVRF)
	return n, nil
}

// control sets the VRF, the segment size and the DSCP of a socket. Only the VRF is required.
func (n *network) control(_, _ string, c syscall.RawConn) error {
	if err := host.BindToDevice(c, n.vrf.Load().Name); err != nil {
		return err
	}
	_ = c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, maxSegment) // fails for UDP
	})
	return setClass(c, classControl)
}

func setClass(c syscall.RawConn, class int) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_TOS, class)
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_TCLASS, class) // fails for IPv4
	})
}

func (n *network) readPackets() {
	buf := make([]byte, 64<<10)
	for {
		size, from, err := n.udp.ReadFromUDPAddrPort(buf)
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // the error of an earlier write, not reported here
			time.Sleep(time.Millisecond)
			continue
		case size == 0:
			continue
		}
		// Without a timestamp, memberlist only measures a wrong round-trip time, which is not used.
		p := &memberlist.Packet{Buf: bytes.Clone(buf[:size]), From: net.UDPAddrFromAddrPort(from)}
		select {
		case n.packets <- p:
		case <-n.done.Done():
			return
		}
	}
}

// WriteTo sends a packet. If the buffer is full, the packet is lost: while the kernel can't
// resolve a neighbor, it queues the packets to it, and they fill the buffer for all peers.
func (n *network) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, err
	}
	var peer unix.Sockaddr = &unix.SockaddrInet6{Port: int(to.Port()), Addr: to.Addr().As16()}
	if to.Addr().Is4() {
		peer = &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}
	}
	_ = n.raw.Write(func(fd uintptr) bool { // package net would wait for room in the buffer
		err = unix.Sendto(int(fd), b, unix.MSG_DONTWAIT, peer)
		return true
	})
	if err != nil { // memberlist expects this type
		err = &net.OpError{Op: "write", Net: "udp", Addr: net.UDPAddrFromAddrPort(to), Err: err}
	}
	return time.Time{}, err // memberlist ignores the time
}

// accept passes on the streams that others open. It closes a stream that is still
// open after maxInbound later ones, unless it has shown the key: it is more likely
// to come from a stranger than from a director.
func (n *network) accept() {
	var latest []*stream
	for {
		c, err := n.tcp.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // out of file descriptors; the peers try again
			time.Sleep(10 * time.Millisecond)
			continue
		}
		if len(latest) == maxInbound {
			if !latest[0].trusted.Load() {
				_ = latest[0].Close()
			}
			latest = slices.Delete(latest, 0, 1)
		}
		s := n.newStream(c)
		latest = append(latest, s)
		n.wg.Go(func() { n.dispatch(s) })
	}
}

// dispatch tells by the first byte whom a stream is for.
func (n *network) dispatch(s *stream) {
	_ = s.SetDeadline(time.Now().Add(streamTimeout))
	first, err := s.in.Peek(1)
	switch {
	case err != nil:
		_ = s.Close()
	case first[0] == tlsHandshake:
		n.serve(s)
		_ = s.Close()
	default:
		select {
		case n.streams <- s:
		case <-n.done.Done():
		}
	}
}

// stream is a connection that Shutdown closes. Unless it is trusted, it returns an
// error after maxStreamBytes.
type stream struct {
	net.Conn
	in      *bufio.Reader
	left    int
	trusted atomic.Bool
	closed  func() bool // ends the wait for Shutdown
}

func (n *network) newStream(c net.Conn) *stream {
	return &stream{Conn: c, in: bufio.NewReaderSize(c, 1), left: maxStreamBytes, closed: context.AfterFunc(n.done, func() { _ = c.Close() })}
}

func (s *stream) Read(p []byte) (int, error) {
	if s.trusted.Load() {
		return s.in.Read(p)
	}
	if s.left == 0 {
		return 0, fmt.Errorf("more than %d bytes", maxStreamBytes)
	}
	n, err := s.in.Read(p[:min(len(p), s.left)])
	s.left -= n
	return n, err
}

func (s *stream) Close() error {
	s.closed()
	return s.Conn.Close()
}

func (n *network) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	a, err := netip.ParseAddr(ip)
	return a.AsSlice(), port, err
}

func (n *network) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	// The same source address as the packets, so that the peer can identify this director.
	d := net.Dialer{Timeout: min(timeout, dialTimeout), Control: n.control, LocalAddr: &net.TCPAddr{IP: n.addr.AsSlice()}}
	c, err := d.DialContext(n.done, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return n.newStream(c), nil
}

func (n *network) PacketCh() <-chan *memberlist.Packet { return n.packets }
func (n *network) StreamCh() <-chan net.Conn           { return n.streams }

func (n *network) Shutdown() error {
	n.stop()
	err := errors.Join(n.udp.Close(), n.tcp.Close())
	n.wg.Wait()
	return err
}
