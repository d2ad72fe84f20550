package checker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	tcpSYN = 0x02
	tcpRST = 0x04
	tcpACK = 0x10
)

// synSocket sends one SYN, as often as it is asked to. TCP itself would repeat it only after a second.
type synSocket struct {
	raw    int
	holder int // a TCP socket that keeps the local port from others; the kernel resets what is sent to it
	is4    bool
	syn    []byte
}

// openSYN prepares a SYN. from may be zero.
func openSYN(from netip.Addr, to netip.AddrPort, vrf string) (*synSocket, error) {
	s := &synSocket{raw: -1, holder: -1, is4: to.Addr().Is4()}
	local, err := s.connect(from, to.Addr(), vrf)
	if err != nil {
		s.close()
		return nil, err
	}
	s.syn = tcpSegment(local, to, rand.Uint32(), tcpSYN)
	return s, nil
}

// connect opens the sockets, and returns their local address.
func (s *synSocket) connect(from, to netip.Addr, vrf string) (local netip.AddrPort, err error) {
	family := unix.AF_INET6
	if s.is4 {
		family = unix.AF_INET
	}
	zone, err := zoneID(to)
	if err != nil {
		return local, err
	}
	if s.raw, err = unix.Socket(family, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_TCP); err != nil {
		return local, fmt.Errorf("open a raw socket, which needs CAP_NET_RAW: %w", err)
	}
	if s.holder, err = streamSocket(!s.is4, unix.IPPROTO_TCP); err != nil {
		return local, err
	}
	if err := errors.Join(bindToVRF(s.raw, vrf), bindToVRF(s.holder, vrf)); err != nil {
		return local, err
	}
	if from.IsValid() {
		if err := unix.Bind(s.raw, sockaddr(from, 0, zone)); err != nil {
			return local, err
		}
	}
	if err := unix.Connect(s.raw, sockaddr(to, 0, zone)); err != nil {
		return local, err
	}
	if err := unix.Bind(s.holder, sockaddr(boundAddr(s.raw).Addr(), 0, zone)); err != nil {
		return local, err
	}
	local = boundAddr(s.holder)
	return local, s.receiveOnly(local.Port())
}

// receiveOnly keeps the packets of other connections from filling the socket's buffer.
func (s *synSocket) receiveOnly(port uint16) error {
	program := []unix.SockFilter{
		{Code: unix.BPF_LDX | unix.BPF_IMM}, // IPv6 leaves out its header
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_IND, K: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: uint32(port), Jt: 1},
		{Code: unix.BPF_RET},
		{Code: unix.BPF_RET, K: 0xffff},
	}
	if s.is4 {
		program[0].Code = unix.BPF_LDX | unix.BPF_B | unix.BPF_MSH
	}
	filter := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	return unix.SetsockoptSockFprog(s.raw, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &filter)
}

func (s *synSocket) close() {
	_ = unix.Close(s.raw)
	_ = unix.Close(s.holder)
}

// exchange sends the SYN and returns the TCP flags of the answer, or 0 if none comes. An ICMP message that rejects the
// SYN is an error.
func (s *synSocket) exchange(ctx context.Context, wait time.Duration) (flags byte, _ error) {
	if _, err := unix.Write(s.raw, s.syn); err != nil {
		return 0, err
	}
	until := time.Now().Add(wait)
	var buf [80]byte // the longest IPv4 header, and that of TCP
	for ctx.Err() == nil {
		n, err := unix.Read(s.raw, buf[:])
		switch {
		case err == nil:
			if flags := answerTo(s.syn, buf[:n], s.is4); flags != 0 {
				return flags, nil
			}
		case err != unix.EAGAIN:
			return 0, err
		}
		left := time.Until(until)
		if left <= 0 {
			return 0, nil
		}
		timeout := unix.NsecToTimespec(int64(min(left, 100*time.Millisecond))) // ctx may end
		_, _ = unix.Ppoll([]unix.PollFd{{Fd: int32(s.raw), Events: unix.POLLIN}}, &timeout, nil)
	}
	return 0, ctx.Err()
}

// answerTo returns tcpSYN or tcpRST if the packet accepts or refuses the SYN, and otherwise 0.
func answerTo(syn, packet []byte, hasIPv4Header bool) byte {
	if hasIPv4Header && len(packet) > 0 {
		packet = packet[min(4*int(packet[0]&0xf), len(packet)):]
	}
	be := binary.BigEndian
	if len(packet) < 20 || packet[13]&tcpACK == 0 || be.Uint32(packet[8:]) != be.Uint32(syn[4:])+1 {
		return 0
	}
	return packet[13] & (tcpSYN | tcpRST)
}

// tcpSegment returns a segment with the option for the segment size, without which some firewalls drop a SYN.
func tcpSegment(from, to netip.AddrPort, seq uint32, flags byte) []byte {
	be := binary.BigEndian
	b := make([]byte, 24)
	be.PutUint16(b, from.Port())
	be.PutUint16(b[2:], to.Port())
	be.PutUint32(b[4:], seq)
	b[12] = byte(len(b)/4) << 4
	b[13] = flags
	be.PutUint16(b[14:], 64240)            // the window
	copy(b[20:], []byte{2, 4, 0x05, 0xb4}) // 1460 bytes

	sum := uint32(unix.IPPROTO_TCP + len(b))
	for word := range slices.Chunk(slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice(), b), 2) {
		sum += uint32(be.Uint16(word))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	be.PutUint16(b[16:], ^uint16(sum))
	return b
}
