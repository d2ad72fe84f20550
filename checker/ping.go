package checker

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

var pingKind = kind{
	typ:    Ping,
	target: portless,
	build:  func(s *Spec, with buildContext) (probe, error) { return newPingProbe(s, with.env), nil },
}

// pingProbe sends ICMP echo requests until it receives a reply or the timeout ends. One
// lost packet does not make the check fail.
type pingProbe struct {
	spec  *Spec
	env   *env
	every time.Duration // time between two requests
	ok    string
}

func newPingProbe(spec *Spec, env *env) *pingProbe {
	p := &pingProbe{spec: spec, env: env, every: min(spec.Timeout/3, time.Second), ok: "echo reply"}
	if spec.Type == Connect {
		p.ok = "echo reply (UDP has no handshake: a ping instead)"
	}
	return p
}

func (p *pingProbe) check(ctx context.Context, t *transcript) Result {
	addr := p.spec.Target.Addr().Unmap()
	t.note("ping %s every %s, timeout %s", addr, p.every, p.spec.Timeout)
	vrf, err := p.env.vrfs.of(p.spec, addr)
	if err != nil {
		return failed(err, connecting, p.spec.Timeout)
	}
	socket, err := p.env.pings.socket(pingKey{addr.Is6(), vrf})
	if err == nil && vrf != "" {
		err = host.BindToDevice(socket.conn, vrf) // each time: the VRF may have been created again
	}
	if err != nil {
		return void(err.Error())
	}
	ctx, cancel := context.WithTimeout(ctx, p.spec.Timeout)
	defer cancel()
	e := socket.expect()
	defer socket.forget(e)
	again := time.NewTicker(p.every)
	defer again.Stop()
	for sent := 1; ; sent++ {
		t.done("echo request %d", sent)
		if err := socket.send(p.spec.Source, addr, e); err != nil && !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.ENOBUFS) {
			return failed(err, connecting, p.spec.Timeout)
		}
		select {
		case <-e.answered:
			t.done("echo reply")
			return good(p.ok)
		case <-ctx.Done():
			reason := fmt.Sprintf("no echo reply within %s (%d sent)", p.spec.Timeout, sent)
			if note := socket.note(e); note != "" { // from a router
				reason = note + ": " + reason
			}
			return bad(reason)
		case <-again.C:
		}
	}
}

// icmpChecksum returns the checksum of RFC 1071.
func icmpChecksum(b []byte) uint16 {
	var sum uint32
	for i := 0; i+1 < len(b); i += 2 {
		sum += uint32(b[i])<<8 | uint32(b[i+1])
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

// unreachable describes an ICMP destination unreachable message by its code.
func unreachable(v6 bool, code byte, from netip.Addr) string {
	words := map[byte]string{
		0: "no route to host", 1: "host unreachable",
		9: "administratively prohibited", 10: "administratively prohibited", 13: "administratively prohibited",
	}
	if v6 {
		words = map[byte]string{0: "no route to host", 1: "administratively prohibited", 3: "host unreachable"}
	}
	what := or(words[code], "destination unreachable")
	if from.IsValid() {
		what += ", reported by " + from.String()
	}
	return what
}

// pinger holds one ICMP socket per address family and VRF, opened on first use. All
// checks share it, because each additional raw socket would receive a copy of every
// reply. One goroutine per socket reads the replies and notifies the waiting checks.
type pinger struct {
	mu      sync.Mutex
	sockets map[pingKey]*pingSocket
	readers sync.WaitGroup
}

type pingKey struct {
	v6  bool
	vrf string
}

func (p *pinger) socket(key pingKey) (*pingSocket, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.sockets[key]; s != nil {
		return s, nil
	}
	s, err := openPing(key.v6)
	if err == nil {
		p.sockets[key] = s
		p.readers.Go(s.read)
	}
	return s, err
}

// close closes the sockets and waits for their readers. No check may use the pinger any
// more.
func (p *pinger) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.sockets {
		_ = s.file.Close()
	}
	p.readers.Wait()
}

type pingSocket struct {
	v6      bool
	rawIP   bool // raw socket: it also receives ICMP errors, and IPv4 packets include the IP header
	file    *os.File
	conn    syscall.RawConn
	id      uint16
	mu      sync.Mutex // guards the rest
	seq     uint16
	waiting map[uint16]*echo // by sequence number
}

// echo is one check that waits for a reply.
type echo struct {
	seq      uint16
	token    uint64 // random payload that identifies the replies to this check
	answered chan struct{}
	note     string // latest ICMP error from a router
}

// The ICMP types that the checks use.
const (
	echoReply4, echoRequest4, unreachable4 = 0, 8, 3
	echoReply6, echoRequest6, unreachable6 = 129, 128, 1
	echoSize                               = 16 // header and token
)

// openPing opens a raw socket. Without CAP_NET_RAW, it opens the kernel's unprivileged
// ping socket instead.
func openPing(v6 bool) (*pingSocket, error) {
	s := &pingSocket{v6: v6, rawIP: true, id: uint16(rand.Uint32()), waiting: map[uint16]*echo{}}
	family, protocol := unix.AF_INET, unix.IPPROTO_ICMP
	if v6 {
		family, protocol = unix.AF_INET6, unix.IPPROTO_ICMPV6
	}
	const flags = unix.SOCK_NONBLOCK | unix.SOCK_CLOEXEC
	fd, err := unix.Socket(family, unix.SOCK_RAW|flags, protocol)
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES) {
		s.rawIP = false
		fd, err = unix.Socket(family, unix.SOCK_DGRAM|flags, protocol)
	}
	switch {
	case errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES):
		return nil, errors.New("ping isn't permitted: it needs CAP_NET_RAW, or our group in sysctl net.ipv4.ping_group_range")
	case err != nil:
		return nil, socketError(err)
	}
	if s.rawIP {
		err = filter(fd, v6)
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("filter of the ping socket: %v", err)
	}
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 1<<20) // enough for ten thousand replies at once
	s.file = os.NewFile(uintptr(fd), "ping")
	s.conn, err = s.file.SyscallConn()
	return s, err
}

// filter makes the socket receive only the ICMP types that the checks need, so that a
// flood of other ICMP packets costs nothing.
func filter(fd int, v6 bool) error {
	if !v6 {
		const icmpFilter = 1 // ICMP_FILTER of linux/icmp.h
		return unix.SetsockoptInt(fd, unix.SOL_RAW, icmpFilter, ^(1<<echoReply4 | 1<<unreachable4))
	}
	var f unix.ICMPv6Filter
	for i := range f.Data {
		f.Data[i] = ^uint32(0)
	}
	for _, typ := range [...]int{echoReply6, unreachable6} {
		f.Data[typ/32] &^= 1 << (typ % 32)
	}
	return unix.SetsockoptICMPv6Filter(fd, unix.IPPROTO_ICMPV6, unix.ICMPV6_FILTER, &f)
}

// expect reserves a sequence number and registers a waiting check.
func (s *pingSocket) expect() *echo {
	e := &echo{token: rand.Uint64(), answered: make(chan struct{})}
	s.mu.Lock()
	defer s.mu.Unlock()
	for range 1 << 16 {
		s.seq++
		if s.waiting[s.seq] == nil {
			break
		}
	}
	e.seq = s.seq
	s.waiting[e.seq] = e
	return e
}

func (s *pingSocket) forget(e *echo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting[e.seq] == e {
		delete(s.waiting, e.seq)
	}
}

func (s *pingSocket) note(e *echo) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return e.note
}

// send sends the echo request of e. from is the source address; zero: the kernel
// chooses.
func (s *pingSocket) send(from, addr netip.Addr, e *echo) error {
	var b [echoSize]byte
	b[0] = echoRequest4
	if s.v6 {
		b[0] = echoRequest6
	}
	binary.BigEndian.PutUint16(b[4:], s.id)
	binary.BigEndian.PutUint16(b[6:], e.seq)
	binary.BigEndian.PutUint64(b[8:], e.token)
	if !s.v6 { // for IPv6 the kernel fills in the checksum
		binary.BigEndian.PutUint16(b[2:], icmpChecksum(b[:]))
	}
	zone, err := zoneID(addr)
	if err != nil {
		return err
	}
	closed := s.conn.Control(func(fd uintptr) {
		err = unix.Sendmsg(int(fd), b[:], sourceOption(from), sockaddr(addr, zone), unix.MSG_DONTWAIT)
	})
	return cmp.Or(closed, err)
}

// sourceOption returns the control message that sets the source address of a packet.
func sourceOption(from netip.Addr) []byte {
	switch {
	case !from.IsValid():
		return nil
	case from.Is4():
		return unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: from.As4()})
	}
	return unix.PktInfo6(&unix.Inet6Pktinfo{Addr: from.As16()})
}

// read processes received packets until the socket is closed.
func (s *pingSocket) read() {
	b := make([]byte, 2048)
	for {
		n, err := s.file.Read(b)
		if errors.Is(err, os.ErrClosed) {
			return
		}
		if err == nil {
			s.take(b[:n])
		}
	}
}

// take processes one packet: an echo reply, or an ICMP error about an echo request.
func (s *pingSocket) take(b []byte) {
	var from netip.Addr
	if s.rawIP && !s.v6 {
		from, b = trimIPv4(b)
	}
	if len(b) < 8 {
		return
	}
	reply, request, gone := byte(echoReply4), byte(echoRequest4), byte(unreachable4)
	if s.v6 {
		reply, request, gone = echoReply6, echoRequest6, unreachable6
	}
	switch {
	case b[0] == reply && len(b) >= echoSize:
		s.reply(binary.BigEndian.Uint16(b[6:]), binary.BigEndian.Uint64(b[8:]))
	case b[0] == gone:
		inner := b[8:]
		if s.v6 {
			inner = inner[min(40, len(inner)):]
		} else {
			_, inner = trimIPv4(inner)
		}
		if len(inner) >= 8 && inner[0] == request {
			s.recordICMPError(inner, unreachable(s.v6, b[1], from))
		}
	}
}

func (s *pingSocket) reply(seq uint16, token uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.waiting[seq]; e != nil && e.token == token {
		delete(s.waiting, seq)
		close(e.answered)
	}
}

// recordICMPError stores an ICMP error from a router about one of the requests. The error alone
// does not make the check fail, because such errors can be temporary.
func (s *pingSocket) recordICMPError(request []byte, note string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.waiting[binary.BigEndian.Uint16(request[6:])]; e != nil && binary.BigEndian.Uint16(request[4:]) == s.id {
		e.note = note
	}
}

// trimIPv4 returns the source address and the payload of an IPv4 packet.
func trimIPv4(b []byte) (netip.Addr, []byte) {
	if len(b) < 20 || b[0]>>4 != 4 {
		return netip.Addr{}, nil
	}
	size := int(b[0]&0xf) * 4
	if size < 20 || len(b) < size {
		return netip.Addr{}, nil
	}
	return netip.AddrFrom4([4]byte(b[12:16])), b[size:]
}
