package relay

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
)

// markers makes the connections and packets that fill one message. They differ in the client's port.
type markers struct {
	addr   netip.Addr
	socket net.PacketConn
}

// The flags IP_VS_CONN_F_BYPASS, with which IPVS drops a packet for a local address, INACTIVE, and OUT_SEQ, which
// adds sequence numbers to a record, so that fewer markers are needed.
const (
	markerFlags  = 0x0004 | 0x0100 | 0x0200
	sequenceSize = 2 + 24
)

func newMarkers(family table.Family) (*markers, error) {
	m, network := &markers{addr: netip.AddrFrom4([4]byte{127, 0, 0, 1})}, "ip4:255"
	if family == table.IPv6 {
		m.addr, network = netip.IPv6Loopback(), "ip6:255"
	}
	var err error
	if m.socket, err = net.ListenPacket(network, ""); err != nil { // IPPROTO_RAW, which receives nothing
		return nil, fmt.Errorf("new connections reach the other directors up to 3 s late, because a raw socket needs CAP_NET_RAW: %w", err)
	}
	return m, nil
}

// ports returns first and as many more as fit into a message, so that first leaves.
func (m *markers) ports(first uint16) []uint16 {
	size := (len(m.record(0)) + sequenceSize + 3) &^ 3
	ports := []uint16{first}
	for port := range uint16((messageSize - headerSize) / size) {
		ports = append(ports, port+1)
	}
	return ports
}

func (m *markers) records(ports []uint16) (records []byte) {
	for _, port := range ports {
		records = append(records, m.record(port)...)
	}
	return records
}

func (m *markers) record(port uint16) []byte {
	be, a := binary.BigEndian, m.addr.AsSlice()
	head := make([]byte, minRecord-3*4) // the state NONE, no ports of service and real server, no mark
	if m.addr.Is6() {
		head[0] = 1
	}
	head[1] = unix.IPPROTO_TCP
	be.PutUint16(head[2:], uint16(len(head)+3*len(a)))
	be.PutUint32(head[4:], markerFlags)
	be.PutUint16(head[10:], port)
	be.PutUint32(head[20:], uint32(markerLife/time.Second))
	return slices.Concat(head, a, a, a)
}

// markerPort returns the client's port of a record, if it is a marker.
func markerPort(record []byte) (port uint16, ok bool) {
	be := binary.BigEndian
	return be.Uint16(record[10:]), be.Uint32(record[4:])&markerFlags == markerFlags && be.Uint16(record[12:]) == 0
}

// packet returns a reset. It needs no checksum, because IPVS drops it.
func (m *markers) packet(port uint16) []byte {
	const reset = 0x04
	tcp, a := make([]byte, 20), m.addr.AsSlice()
	binary.BigEndian.PutUint16(tcp, port)
	tcp[12], tcp[13] = 5<<4, reset
	if m.addr.Is6() {
		return slices.Concat([]byte{6 << 4, 0, 0, 0, 0, 20, unix.IPPROTO_TCP, 64}, a, a, tcp)
	}
	return slices.Concat([]byte{0x45, 0, 0, 40, 0, 0, 0, 0, 64, unix.IPPROTO_TCP, 0, 0}, a, a, tcp)
}

func (m *markers) reset(ports []uint16) {
	to := &net.IPAddr{IP: m.addr.AsSlice()}
	var packets []ipv4.Message
	for _, port := range ports {
		packets = append(packets, ipv4.Message{Buffers: [][]byte{m.packet(port)}, Addr: to})
	}
	_, _ = ipv4.NewPacketConn(m.socket).WriteBatch(packets, 0) // markers that don't arrive are reported
}
