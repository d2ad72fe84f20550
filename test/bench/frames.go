package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host/packet"
	"github.com/ipvsd/ipvsd/test/lab"
)

// frame is one packet of an exchange.
type frame struct {
	reply    bool // from the real server; only with nat does it pass the director
	flags    byte
	seq, ack uint32
	payload  int
}

// exchange is the packets of one client, with sequence numbers that a stateful firewall accepts.
type exchange struct {
	protocol byte
	port     uint16
	frames   []frame
	known    bool // it reuses the last knownClients clients
	late     int  // so many of the last frames come a quarter of a second later
}

const (
	tcpPush      = 0x08
	knownClients = 1000
	batchClients = 50 // send their first frames together, then their second ones, and so on

	frameClients = "198.18.0.0/15" // reserved for benchmarks
)

var (
	shortConnection = exchange{protocol: unix.IPPROTO_TCP, port: 80, frames: []frame{
		{flags: lab.SYN, seq: 1000},
		{reply: true, flags: lab.SYN | lab.ACK, seq: 5000, ack: 1001},
		{flags: lab.ACK, seq: 1001, ack: 5001},
		{flags: tcpPush | lab.ACK, seq: 1001, ack: 5001, payload: 100},
		{reply: true, flags: tcpPush | lab.ACK, seq: 5001, ack: 1101, payload: 200},
		{flags: lab.ACK, seq: 1101, ack: 5201},
		{flags: lab.FIN | lab.ACK, seq: 1101, ack: 5201},
		{reply: true, flags: lab.FIN | lab.ACK, seq: 5201, ack: 1102},
		{flags: lab.ACK, seq: 1102, ack: 5202},
	}}
	// A standby needs no copy of a connection that is over when its first record leaves.
	lastingConnection = exchange{protocol: unix.IPPROTO_TCP, port: 80, frames: shortConnection.frames, late: 3}

	openConnection = exchange{protocol: unix.IPPROTO_TCP, port: 80, frames: shortConnection.frames[:4]}
	laterPacket    = exchange{protocol: unix.IPPROTO_TCP, port: 80, known: true, frames: []frame{
		{flags: lab.ACK, seq: 1101, ack: 5001},
	}}
	udpQuery = exchange{protocol: unix.IPPROTO_UDP, port: 53, frames: []frame{{payload: 40}, {reply: true, payload: 100}}}
)

// synOptions are those of a real client: MSS, SACK and window scaling.
var synOptions = []byte{2, 4, 5, 180, 1, 1, 4, 2, 1, 3, 3, 7}

// firstPackets returns a socket filter for the SYNs and UDP packets from some sources, which show the scheduler's choice.
func firstPackets(sources netip.Prefix) []unix.SockFilter {
	return []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: 14 + 12},
		{Code: unix.BPF_ALU | unix.BPF_AND, K: math.MaxUint32 << (32 - sources.Bits())},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: binary.BigEndian.Uint32(sources.Addr().AsSlice()), Jf: 5},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 14 + 9},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.IPPROTO_UDP, Jt: 2},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 14 + 20 + 13},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: lab.SYN, Jf: 1},
		{Code: unix.BPF_RET, K: 64},
		{Code: unix.BPF_RET},
	}
}

// frameSender writes the frames of many clients, and with nat those of their real servers.
// Its cost must be steady to be subtracted, so it allocates nothing, and hides its system calls from Go's scheduler.
type frameSender struct {
	clients, servers outlet
	listener         int // a socket for the firstPackets that reach the real servers
	nat              bool
	next             int // the number of the next new client
	waiting          [][batchClients]flow

	buffers  [batchClients][400]byte
	vectors  [batchClients]unix.Iovec
	messages [batchClients]struct {
		unix.Msghdr
		size uint32
	}
}

// outlet is a packet socket with the addresses for its frames.
type outlet struct {
	fd       int
	from, to net.HardwareAddr
}

// flow is a client and its real server.
type flow struct {
	client netip.AddrPort
	source netip.AddrPort // what the server sees
	server netip.Addr
}

// outlet returns a way for frames from one host to another. They skip the bridge, which makes them cheaper.
func (b *bench) outlet(from, to *lab.Host) outlet {
	o := outlet{from: from.MAC(), to: to.MAC()}
	b.stage.must(to.DoAtBridge(func(ifindex int) (err error) {
		if o.fd, err = b.packetSocket(); err != nil {
			return err
		}
		return errors.Join(
			unix.SetsockoptInt(o.fd, unix.SOL_PACKET, unix.PACKET_QDISC_BYPASS, 1),
			unix.Bind(o.fd, &unix.SockaddrLinklayer{Ifindex: ifindex}),
		)
	}))
	return o
}

// listener returns a socket for the firstPackets that reach a host. It is bound to eth0, because a socket for all
// interfaces would add to the cost of each packet in each namespace.
func (b *bench) listener(h *lab.Host, sources netip.Prefix) (fd int) {
	b.stage.must(h.Do(func() error {
		link, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		if fd, err = b.packetSocket(); err != nil {
			return err
		}
		const allProtocols = unix.ETH_P_ALL << 8 // in network byte order
		filter := firstPackets(sources)
		program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
		return errors.Join(
			unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program),
			unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 1}),
			unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: allProtocols, Ifindex: link.Index}),
		)
	}))
	return fd
}

// packetSocket opens a blocking socket that Go's poller doesn't know.
func (b *bench) packetSocket() (int, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		b.stage.Cleanup(func() { unix.Close(fd) })
	}
	return fd, err
}

// send plays an exchange for n clients, a multiple of batchClients.
func (s *frameSender) send(e exchange, n, perSecond int) error {
	began, vip := time.Now(), netip.MustParseAddr(shared)
	var flows [batchClients]flow
	for done := 0; done < n; {
		for i := range flows {
			client := s.client(e, done)
			flows[i] = flow{client, client, vip}
			done++
		}
		for i, f := range e.frames[:len(e.frames)-e.late] {
			if err := s.sendAll(e, f, &flows, vip); err != nil {
				return err
			}
			if i == 0 && s.nat && !e.known {
				if err := s.learnServers(&flows); err != nil {
					return err
				}
			}
		}
		if err := s.sendLate(e, &flows, perSecond, vip); err != nil {
			return err
		}
		pauseUntil(began.Add(time.Duration(done) * time.Second / time.Duration(perSecond)))
	}
	return nil
}

// sendLate adds flows to those that wait for their late frames, and ends the oldest.
func (s *frameSender) sendLate(e exchange, flows *[batchClients]flow, perSecond int, vip netip.Addr) error {
	if e.late == 0 {
		return nil
	}
	s.waiting = append(s.waiting, *flows)
	for ; len(s.waiting) > 1+perSecond/4/batchClients; s.waiting = slices.Delete(s.waiting, 0, 1) {
		for _, f := range e.frames[len(e.frames)-e.late:] {
			if err := s.sendAll(e, f, &s.waiting[0], vip); err != nil {
				return err
			}
		}
	}
	return nil
}

// client returns the i-th client of an exchange. Each address has four connections, like a browser.
func (s *frameSender) client(e exchange, i int) netip.AddrPort {
	k := s.next - knownClients + i%knownClients
	if !e.known {
		k = s.next
		s.next++
	}
	host := k / 4 * 40503 & 0x1ffff // an odd factor, so each address has its turn
	addr := netip.AddrFrom4([4]byte{198, byte(18 + host>>16), byte(host >> 8), byte(host)})
	if e.late > 0 { // snat has more work if ports repeat, so they are spread as on Linux
		return netip.AddrPortFrom(addr, uint16(32768+uint32(k)*2654435761>>7%28232))
	}
	return netip.AddrPortFrom(addr, uint16(1024+host%256*200+k>>19*4+k%4))
}

// learnServers reads which real servers got the first packets, and from which sources. One processor keeps their order.
func (s *frameSender) learnServers(flows *[batchClients]flow) error {
	for i := range flows {
		s.vectors[i].SetLen(len(s.buffers[i]))
	}
	err := s.transfer(unix.SYS_RECVMMSG, s.listener)
	for i := range flows {
		ip := s.buffers[i][14:]
		flows[i].source = netip.AddrPortFrom(netip.AddrFrom4([4]byte(ip[12:])), binary.BigEndian.Uint16(ip[20:]))
		flows[i].server = netip.AddrFrom4([4]byte(ip[16:]))
	}
	return err
}

func (s *frameSender) sendAll(e exchange, f frame, flows *[batchClients]flow, vip netip.Addr) error {
	out := s.clients
	if f.reply {
		if !s.nat {
			return nil
		}
		out = s.servers
	}
	for i, flow := range flows {
		from, to := flow.client, netip.AddrPortFrom(vip, e.port)
		if f.reply {
			from, to = netip.AddrPortFrom(flow.server, e.port), flow.source
		}
		ethernet := append(append(append(s.buffers[i][:0], out.to...), out.from...), 8, 0)
		s.vectors[i].SetLen(len(f.appendTo(ethernet, e.protocol, from, to)))
	}
	return s.transfer(unix.SYS_SENDMMSG, out.fd)
}

// transfer sends or receives all buffers.
func (s *frameSender) transfer(call uintptr, fd int) error {
	for i := range s.messages {
		s.vectors[i].Base, s.messages[i].Iov = &s.buffers[i][0], &s.vectors[i]
		s.messages[i].SetIovlen(1)
	}
	for rest := s.messages[:]; len(rest) > 0; {
		n, _, errno := unix.RawSyscall6(call, uintptr(fd), uintptr(unsafe.Pointer(&rest[0])), uintptr(len(rest)), 0, 0, 0)
		if errno == 0 {
			rest = rest[n:]
		} else if errno != unix.EINTR {
			return fmt.Errorf("%d of %d frames are missing: %w", len(rest), batchClients, errno)
		}
	}
	return nil
}

// pauseUntil is time.Sleep without Go's scheduler.
func pauseUntil(end time.Time) {
	for left := time.Until(end); left > 0; left = time.Until(end) {
		span := unix.NsecToTimespec(int64(left))
		_, _, _ = unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&span)), 0, 0) // a signal only ends it early
	}
}

// appendTo appends the IPv4 packet, without the checksum of TCP or UDP. The payload is whatever the buffer holds.
func (f frame) appendTo(b []byte, protocol byte, from, to netip.AddrPort) []byte {
	be, source, destination := binary.BigEndian, from.Addr().As4(), to.Addr().As4()
	start := len(b)
	b = append(b, 0x45, 0, 0, 0, 0, 0, 0x40, 0, 64, protocol, 0, 0)
	b = append(append(b, source[:]...), destination[:]...)
	b = be.AppendUint16(be.AppendUint16(b, from.Port()), to.Port())
	if protocol == unix.IPPROTO_UDP {
		b = append(be.AppendUint16(b, uint16(8+f.payload)), 0, 0)
	} else {
		var options []byte
		if f.flags&lab.SYN != 0 {
			options = synOptions
		}
		b = be.AppendUint32(be.AppendUint32(b, f.seq), f.ack)
		b = append(append(b, byte(20+len(options))<<2, f.flags, 0xff, 0xff, 0, 0, 0, 0), options...)
	}
	b = b[:len(b)+f.payload]
	ip := b[start:]
	be.PutUint16(ip[2:], uint16(len(ip)))
	be.PutUint16(ip[10:], packet.Checksum(ip[:20]))
	return b
}
