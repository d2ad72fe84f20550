package relay

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// markers makes the connections and packets that fill one message. They differ in the client's port.
type markers struct {
	addr   netip.Addr
	socket int // it stays out of Go's poller, which would wake a thread for each packet that has left
	to     unix.Sockaddr

	records []byte // only the port of the first one changes
	packet  []byte
}

// The flags IP_VS_CONN_F_BYPASS, with which IPVS drops a packet for a local address, INACTIVE, and OUT_SEQ, which
// adds sequence numbers to a record, so that fewer markers are needed.
const (
	markerFlags  = 0x0004 | 0x0100 | 0x0200
	sequenceSize = 2 + 24
)

func newMarkers(family table.Family) (*markers, error) {
	m := &markers{addr: netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	domain := unix.AF_INET
	m.to = &unix.SockaddrInet4{Addr: m.addr.As4()}
	if family == table.IPv6 {
		m.addr, domain = netip.IPv6Loopback(), unix.AF_INET6
		m.to = &unix.SockaddrInet6{Addr: m.addr.As16()}
	}
	var err error
	m.socket, err = unix.Socket(domain, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW) // it receives nothing
	if err != nil {
		return nil, fmt.Errorf("new connections reach the other directors up to 3 s late, because a raw socket needs CAP_NET_RAW: %w",
			os.NewSyscallError("socket", err))
	}
	reported := (len(m.record(0)) + sequenceSize + 3) &^ 3
	count := 1 + (messageSize-headerSize)/reported // the others fill a message, so that the first one leaves
	for port := range uint16(count) {
		m.records = append(m.records, m.record(port)...)
	}
	m.packet = m.resetPacket()
	return m, nil
}

func (m *markers) close() { _ = unix.Close(m.socket) }

// next returns the records of the markers that the next reset closes.
func (m *markers) next(firstPort uint16) []byte {
	binary.BigEndian.PutUint16(m.records[10:], firstPort)
	return m.records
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

// resetPacket returns a reset without a port. Setting one needs no new checksum, because IPVS drops the packet.
func (m *markers) resetPacket() []byte {
	at := netip.AddrPortFrom(m.addr, 0)
	return packet.IP(unix.IPPROTO_TCP, m.addr, m.addr, packet.TCP(at, at, packet.RST))
}

// reset sends a reset to each marker.
func (m *markers) reset() {
	tcp := m.packet[len(m.packet)-packet.TCPHeaderSize:]
	for record := range records.Split(m.records) {
		port, _ := markerPort(record)
		binary.BigEndian.PutUint16(tcp, port)
		_ = unix.Sendto(m.socket, m.packet, 0, m.to) // markers that don't arrive are reported
	}
}
