package lab

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Further TCP flags.
const (
	rst = 0x04
	psh = 0x08
)

const (
	etherIPv4 = 0x0800

	headerBytes  = 14 + 20 + 20 // Ethernet, IPv4 and TCP
	payloadBytes = 400          // of a segment with the flag psh

	// The receive ring has room for the headers of so many frames.
	ringSlots = 1 << 14
	slotBytes = 128

	batchFrames = 256
)

// synOptions are those of a real client: MSS, SACK and window scaling. Scanners send none.
var synOptions = []byte{2, 4, 5, 180, 1, 1, 4, 2, 1, 3, 3, 7}

// segment is a TCP packet of a Site.
type segment struct {
	from, to netip.AddrPort
	flags    byte
	seq      uint32 // 0 in a refusal, as from a real kernel
}

// sitePort sends frames from an interface in batches, and receives them from a ring without a system call.
type sitePort struct {
	fd      int
	mac     net.HardwareAddr
	addr    netip.Addr
	nextHop netip.Addr
	via     net.HardwareAddr // of nextHop; nil until it has answered

	ring []byte
	slot int // the next one to read

	queued   int
	frames   [batchFrames][headerBytes + payloadBytes]byte
	vectors  [batchFrames]unix.Iovec
	messages [batchFrames]message
}

// openSitePort returns a port that has resolved its next hop, if it has one.
func (h *Host) openSitePort(ifname string, nextHop netip.Addr) *sitePort {
	h.t.Helper()
	p := &sitePort{mac: h.MAC(ifname), addr: h.Addrs(ifname)[0].Addr(), nextHop: nextHop}
	if err := p.open(h, ifname); err != nil {
		h.t.Fatalf("lab: %s: site: %v", h.Name, err)
	}
	for i := range p.messages {
		p.vectors[i].Base = &p.frames[i][0]
		p.messages[i].Iov = &p.vectors[i]
		p.messages[i].SetIovlen(1)
	}
	if nextHop.IsValid() {
		Eventually(h.t, nextHop.String()+" answers ARP", func() bool {
			_, _ = unix.Write(p.fd, arpRequest(p.mac, p.addr, nextHop)) // it is repeated
			p.receive(func(segment) {})
			return p.via != nil
		})
	}
	return p
}

func (p *sitePort) open(h *Host, ifname string) (err error) {
	if p.fd, err = h.blockingPacketSocket(ifname); err != nil {
		return err
	}
	h.t.Cleanup(func() { unix.Close(p.fd) })
	const blockBytes = 1 << 16
	ring := unix.TpacketReq{
		Block_size: blockBytes, Block_nr: ringSlots * slotBytes / blockBytes,
		Frame_size: slotBytes, Frame_nr: ringSlots,
	}
	const allProtocols = unix.ETH_P_ALL << 8 // in network byte order
	err = errors.Join(
		unix.SetsockoptInt(p.fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1),
		unix.SetsockoptInt(p.fd, unix.SOL_PACKET, unix.PACKET_VERSION, unix.TPACKET_V2),
		unix.SetsockoptTpacketReq(p.fd, unix.SOL_PACKET, unix.PACKET_RX_RING, &ring),
		unix.Bind(p.fd, &unix.SockaddrLinklayer{Protocol: allProtocols, Ifindex: h.portsOf([]string{ifname})[0].host}),
	)
	if err != nil {
		return err
	}
	if p.ring, err = unix.Mmap(p.fd, 0, ringSlots*slotBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED); err != nil {
		return err
	}
	h.t.Cleanup(func() { _ = unix.Munmap(p.ring) }) // it is mapped
	return nil
}

// send queues a segment for the next flush.
func (p *sitePort) send(s segment) {
	var options []byte
	if s.flags&SYN != 0 {
		options = synOptions
	}
	size := headerBytes + len(options)
	if s.flags&psh != 0 {
		size += payloadBytes
	}
	be, from, to := binary.BigEndian, s.from.Addr().As4(), s.to.Addr().As4()

	f := append(append(p.frames[p.queued][:0], p.via...), p.mac...)
	f = be.AppendUint16(f, etherIPv4)

	f = be.AppendUint16(append(f, 0x45, 0), uint16(size-14))
	f = append(f, 0, 0, 0x40, 0, 64, unix.IPPROTO_TCP, 0, 0) // don't fragment; TTL 64
	f = append(append(f, from[:]...), to[:]...)
	be.PutUint16(f[14+10:], internetChecksum(f[14:]))

	f = be.AppendUint16(be.AppendUint16(f, s.from.Port()), s.to.Port())
	f = be.AppendUint32(be.AppendUint32(f, s.seq), 1)
	f = append(f, byte(20+len(options))<<2, s.flags, 0xff, 0xff, 0, 0, 0, 0) // the largest window
	clear(f[headerBytes : headerBytes+len(synOptions)])                      // the payload is all zeros
	f = append(f, options...)

	// Without the protocol and the length, the checksum is always wrong. A constant would sometimes be right.
	be.PutUint16(f[14+20+16:], internetChecksum(f[14+12:]))

	p.vectors[p.queued].SetLen(size)
	if p.queued++; p.queued == batchFrames {
		p.flush()
	}
}

func (p *sitePort) flush() {
	for rest := p.messages[:p.queued]; len(rest) > 0; {
		switch sent, errno := sendMessages(p.fd, rest); errno {
		case 0:
			rest = rest[sent:]
		case unix.EINTR:
		default: // the frame is lost, as on a cable that the test has pulled
			rest = rest[1:]
		}
	}
	p.queued = 0
}

// receive calls handle for each segment that has arrived for this interface.
func (p *sitePort) receive(handle func(segment)) {
	for ; ; p.slot = (p.slot + 1) % ringSlots {
		slot := p.ring[p.slot*slotBytes:][:slotBytes]
		header := (*unix.Tpacket2Hdr)(unsafe.Pointer(&slot[0]))
		if atomic.LoadUint32(&header.Status)&unix.TP_STATUS_USER == 0 {
			return
		}
		frame := slot[header.Mac:][:header.Snaplen]
		if a, ok := parseARP(frame); ok && a.senderIP == p.nextHop {
			p.via = bytes.Clone(a.senderMAC)
		}
		if s, ok := parseSegment(frame); ok && bytes.HasPrefix(frame, p.mac) {
			handle(s)
		}
		atomic.StoreUint32(&header.Status, unix.TP_STATUS_KERNEL)
	}
}

func parseSegment(f []byte) (_ segment, ok bool) {
	be := binary.BigEndian
	if len(f) < headerBytes || be.Uint16(f[12:]) != etherIPv4 || f[14+9] != unix.IPPROTO_TCP {
		return segment{}, false
	}
	ip, tcp := f[14:], f[14+20:]
	return segment{
		from:  netip.AddrPortFrom(netip.AddrFrom4([4]byte(ip[12:])), be.Uint16(tcp)),
		to:    netip.AddrPortFrom(netip.AddrFrom4([4]byte(ip[16:])), be.Uint16(tcp[2:])),
		flags: tcp[13],
	}, true
}
