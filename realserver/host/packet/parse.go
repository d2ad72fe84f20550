package packet

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

// The flags of TCP.
const (
	FIN = 0x01
	SYN = 0x02
	RST = 0x04
	ACK = 0x10
)

// TCPHeaderSize is the size of a TCP header without options.
const TCPHeaderSize = 20

const fragmentOffset = 0x1fff // its bits in an IPv4 header

// Header has the IP header of a packet, and the one that follows.
type Header struct {
	Protocol byte
	From, To netip.AddrPort // the ports have a meaning only with TCP, UDP and SCTP

	EchoID uint16 // only with ICMP: the identifier, if the message is an echo

	// Only with TCP:
	Flags   byte
	Seq     uint32
	Size    int // of both headers
	Options int // bytes of TCP options
}

// Parse reads the beginning of an IPv4 or IPv6 packet. It fails for a later fragment.
func Parse(b []byte) (h Header, ok bool) {
	be := binary.BigEndian
	var from, to netip.Addr
	size := 40
	switch {
	case len(b) >= 20 && b[0]>>4 == 4 && be.Uint16(b[6:])&fragmentOffset == 0:
		from, to = netip.AddrFrom4([4]byte(b[12:])), netip.AddrFrom4([4]byte(b[16:]))
		h.Protocol, size = b[9], 4*int(b[0]&0xf)
	case len(b) >= 40 && b[0]>>4 == 6:
		from, to = netip.AddrFrom16([16]byte(b[8:])), netip.AddrFrom16([16]byte(b[24:]))
		h.Protocol = b[6]
	}
	if !from.IsValid() || len(b) < size+4 {
		return Header{}, false
	}
	b = b[size:]
	h.From, h.To = netip.AddrPortFrom(from, be.Uint16(b)), netip.AddrPortFrom(to, be.Uint16(b[2:]))
	if h.Protocol == ICMPProtocol(from.Is6()) && len(b) >= 8 {
		h.EchoID = be.Uint16(b[4:])
	}
	if h.Protocol == unix.IPPROTO_TCP && len(b) >= TCPHeaderSize {
		h.Flags, h.Seq = b[13], be.Uint32(b[4:])
		h.Options = 4*int(b[12]>>4) - TCPHeaderSize
		h.Size = size + TCPHeaderSize + h.Options
	}
	return h, true
}

// Opens reports whether the packet is the first one of a TCP connection.
func (h Header) Opens() bool { return h.Flags&(SYN|ACK) == SYN }
