package served

import (
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"golang.org/x/net/bpf"

	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// Handshake is a TCP connection whose SYN this machine has forwarded.
type Handshake struct {
	Client, Virtual netip.AddrPort

	// To is where the SYN went: the end of a tunnel with the virtual port, or the address that nat has put in. With direct
	// routing it is Virtual, and only MAC identifies the real server.
	To  netip.AddrPort
	MAC [6]byte

	Ended bool // the client has sent FIN or RST since
}

// Handshakes sees which real server the kernel gives each new TCP connection, without reading the kernel's table. It
// adds CPU time to each packet, and forgets nothing, so it is for short times.
type Handshakes struct {
	socket  packet.Socket
	offsets []int
	arrived map[synID]packet.Header
	open    map[[2]netip.AddrPort]*Handshake // by client and virtual address
}

// synID is what a forwarded SYN keeps. Only snat can change the port, so port 0 stands for the last SYN with a sequence number.
type synID struct {
	port uint16
	seq  uint32
}

const (
	ethernetHeader  = 14
	handshakeBuffer = 32 << 20 // the limit of the socket's queue: some 20,000 packets
)

// innerOffsets are the places of the client's IP header in a packet: first, or after a tunnel's IPv4 or IPv6 header and
// nothing (ipip), 4 or 8 bytes (gre), or 12 or 20 bytes (gue). See ip_vs_xmit.c of the kernel.
var innerOffsets = []int{0, 20, 24, 28, 32, 40, 44, 48, 52, 60}

// WatchHandshakes begins to watch all interfaces. tunnels says whether a real server may be behind one.
func WatchHandshakes(tunnels bool) (*Handshakes, error) {
	h := newHandshakes(tunnels)
	var err error
	if h.socket, err = packet.Listen(unix.ETH_P_ALL, handshakeFilter(h.offsets), handshakeBuffer); err != nil {
		return nil, err
	}
	return h, nil
}

func newHandshakes(tunnels bool) *Handshakes {
	h := &Handshakes{offsets: innerOffsets, arrived: map[synID]packet.Header{}, open: map[[2]netip.AddrPort]*Handshake{}}
	if !tunnels {
		h.offsets = h.offsets[:1]
	}
	return h
}

// Close ends the watch.
func (h *Handshakes) Close() { packet.Close(h.socket) }

// Receive returns the connections that have begun or ended since its last call, and whether more packets wait. A later
// call changes Ended in place.
func (h *Handshakes) Receive() (changed []*Handshake, more bool) {
	more = h.socket.Receive(maxPackets, func(frame []byte, link *unix.SockaddrLinklayer) {
		if c := h.add(frame, link); c != nil {
			changed = append(changed, c)
		}
	})
	return changed, more
}

// add takes one frame, and returns the connection that it begins or ends, or nil.
func (h *Handshakes) add(b []byte, link *unix.SockaddrLinklayer) *Handshake {
	var mac [6]byte
	if link.Hatype == unix.ARPHRD_ETHER && len(b) >= ethernetHeader {
		mac, b = [6]byte(b), b[ethernetHeader:]
	}
	outer, ok := packet.Parse(b)
	switch {
	case !ok:
	case link.Pkttype == unix.PACKET_OUTGOING:
		return h.addForwarded(b, outer.To.Addr(), mac)
	case link.Pkttype != unix.PACKET_HOST:
	case outer.Opens():
		h.arrived[synID{outer.From.Port(), outer.Seq}], h.arrived[synID{0, outer.Seq}] = outer, outer
	case outer.Flags&(packet.FIN|packet.RST) != 0:
		if c := h.open[[2]netip.AddrPort{outer.From, outer.To}]; c != nil && !c.Ended {
			c.Ended = true
			return c
		}
	}
	return nil
}

// addForwarded looks for a SYN that has arrived in a packet that leaves for an address and a MAC address.
func (h *Handshakes) addForwarded(b []byte, to netip.Addr, mac [6]byte) *Handshake {
	for _, at := range h.offsets {
		out, _ := packet.Parse(b[min(at, len(b)):])
		in, arrived := h.arrived[synID{out.From.Port(), out.Seq}]
		if !arrived {
			in, arrived = h.arrived[synID{0, out.Seq}]
		}
		if arrived && out.Opens() {
			delete(h.arrived, synID{in.From.Port(), in.Seq})
			delete(h.arrived, synID{0, in.Seq})
			c := &Handshake{Client: in.From, Virtual: in.To, To: netip.AddrPortFrom(to, out.To.Port()), MAC: mac}
			h.open[[2]netip.AddrPort{in.From, in.To}] = c
			return c
		}
	}
	return nil
}

// handshakeFilter accepts frames that seem to have TCP with SYN, FIN or RST in an IP packet at one of the offsets.
func handshakeFilter(offsets []int) packet.Filter {
	program := packet.Filter{
		bpf.LoadConstant{Dst: bpf.RegX},
		bpf.LoadExtension{Num: bpf.ExtLinkLayerType},
		bpf.JumpIf{Val: unix.ARPHRD_ETHER, SkipFalse: 1},
		bpf.LoadConstant{Dst: bpf.RegX, Val: ethernetHeader},
	}
	try := func(at, version, protocolAt, header uint32) packet.Filter { // without a match, the next test follows
		return packet.Filter{
			bpf.LoadIndirect{Off: at, Size: 1},
			bpf.ALUOpConstant{Op: bpf.ALUOpShiftRight, Val: 4},
			bpf.JumpIf{Val: version, SkipFalse: 5},
			bpf.LoadIndirect{Off: at + protocolAt, Size: 1},
			bpf.JumpIf{Val: unix.IPPROTO_TCP, SkipFalse: 3},
			bpf.LoadIndirect{Off: at + header + packet.LoadFlags.Off, Size: 1},
			bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: packet.SYN | packet.FIN | packet.RST, SkipFalse: 1},
			packet.Accept,
		}
	}
	for _, at := range offsets {
		program = slices.Concat(program, try(uint32(at), 4, 9, 20), try(uint32(at), 6, 6, 40))
	}
	return append(program, packet.Reject)
}
