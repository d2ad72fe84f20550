package relay

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/internal/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// The master sends a message when it is full or 2 s old. Its size is fixed while the master runs, and small messages
// cost too much at high rates. So the relay fills the message with markers: it gives the backup a few connections from
// the loopback address to its port 0, and sends each a reset. IPVS drops the packet and reports the connection as closed.
// A marker that arrives also shows that all earlier records have arrived.
const (
	recordsPerMessage = 40
	messageSize       = headerSize + recordsPerMessage*minRecord

	markerLife = 2 * time.Second // of a connection that has had no reset

	busyInterval  = 10 * time.Millisecond  // between pushes while connections begin
	quietInterval = 100 * time.Millisecond // between looks at the counters at other times
	handshakeTime = time.Second            // a connection is reported at the end of its handshake
)

// pusher numbers the rounds of markers.
type pusher struct {
	wake    worker.Signal
	planted atomic.Uint32 // the round that the kernel has, and the next push reports
	wanted  atomic.Uint32 // the round for which Flush waits
	arrived atomic.Uint32
}

func (p *pusher) reached(round uint32) bool { return int32(p.arrived.Load()-round) >= 0 }

// Flush returns when Read has got all that the kernel has reported until now. That takes up to 3 s if markers fail.
func (r *Relay) Flush(ctx context.Context) {
	round := r.pusher.planted.Load() + 1
	r.pusher.wanted.Store(round)
	r.pusher.wake.Set()
	ctx, cancel := context.WithTimeout(ctx, kernelDelay)
	defer cancel()
	for !r.pusher.reached(round) && r.sockets.Load() != nil && worker.Sleep(ctx, busyInterval/2) {
	}
}

const kernelDelay = 3 * time.Second // after which the master has sent a record by itself

// push sends markers while connections begin too slowly to fill messages, and for Flush.
func (r *Relay) push(ctx context.Context, so *sockets, family table.Family) {
	m, err := newMarkers(family)
	if r.note(&r.unpushed, err); err != nil {
		return
	}
	defer m.socket.Close()
	p := &r.pusher
	var demand demand
	var plantedAt time.Time
	unanswered, answered := 0, p.arrived.Load()
	for pause := quietInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		case <-time.After(pause):
		}
		if now := p.arrived.Load(); now != answered {
			unanswered, answered = 0, now
			r.note(&r.unpushed, nil)
		}
		var due bool
		if pause = checkInterval; r.Serves() {
			due, pause = demand.next(time.Now(), conns.ReadTraffic())
		}
		if !p.reached(p.wanted.Load()) {
			due, pause = true, busyInterval
		}
		if !due {
			continue
		}
		if time.Since(plantedAt) < markerLife/2 {
			m.reset()
			unanswered++
		} else {
			demand.owed, pause = true, busyInterval
		}
		if unanswered > maxUnanswered {
			r.note(&r.unpushed, errUnanswered)
			pause = quietInterval
		}
		if so.writeRecords(m.records(p.planted.Add(1))) == nil {
			plantedAt = time.Now()
		} else {
			pause = quietInterval // check reports why
		}
	}
}

const maxUnanswered = int(kernelDelay / busyInterval)

var errUnanswered = errors.New("the messages of the kernel's master daemon come late or not at all; let the firewall accept all packets on the interface lo")

// demand decides by the kernel's counters when markers are needed.
type demand struct {
	last  conns.Traffic
	at    time.Time
	until time.Time // of the handshakes
	owed  bool      // a record may wait although no packet has come since
}

func (d *demand) next(now time.Time, t conns.Traffic) (due bool, pause time.Duration) {
	begun, moved, span := t.Connections-d.last.Connections, t != d.last, now.Sub(d.at)
	owed := d.owed
	d.last, d.at = t, now
	if begun > 0 {
		d.until = now.Add(handshakeTime)
	}
	fills := begun > recordsPerMessage*uint64(max(span/busyInterval, 1))
	if d.owed = fills; fills || now.After(d.until) {
		return false, quietInterval
	}
	return owed || moved, busyInterval
}

// markers are the connections and packets that fill one message.
type markers struct {
	addr   netip.Addr
	socket net.PacketConn
	resets []ipv4.Message
}

const (
	record6     = 72
	sequences   = 24 // the size of an option, which carries the round and makes a marker larger
	optionSize  = 2 + sequences
	markerFlags = 0x0004 | 0x0100 | 0x0200 // IP_VS_CONN_F_BYPASS, with which a local address is dropped; INACTIVE; IN_SEQ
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
	// One more than fits: then the first one has left.
	for port := range uint16((messageSize-headerSize)/len(m.record(0, 0)) + 1) {
		m.resets = append(m.resets, ipv4.Message{Buffers: [][]byte{m.packet(port + 1)}, Addr: &net.IPAddr{IP: m.addr.AsSlice()}})
	}
	return m, nil
}

func (m *markers) records(round uint32) (records []byte) {
	for i := range m.resets {
		records = append(records, m.record(uint16(i+1), round)...)
	}
	return records
}

func (m *markers) record(port uint16, round uint32) []byte {
	be, a := binary.BigEndian, m.addr.AsSlice()
	head := make([]byte, minRecord-3*4) // the state NONE, no ports of service and real server, no mark
	option := make([]byte, optionSize)
	if m.addr.Is6() {
		head[0] = 1
	}
	head[1] = unix.IPPROTO_TCP
	be.PutUint16(head[2:], uint16(len(head)+3*len(a)+len(option)))
	be.PutUint32(head[4:], markerFlags)
	be.PutUint16(head[10:], port)
	be.PutUint32(head[20:], uint32(markerLife/time.Second))
	option[0], option[1] = 1, sequences
	be.PutUint32(option[2:], round)
	return slices.Concat(head, a, a, a, option, []byte{0, 0})
}

// markerNumber returns the round of a record, if it is a marker. No other record has sequence numbers and port 0.
func markerNumber(record []byte) (uint32, bool) {
	be, at := binary.BigEndian, minRecord
	if record[0] != 0 {
		at = record6
	}
	if len(record) < at+optionSize || be.Uint32(record[4:])&markerFlags != markerFlags || be.Uint16(record[12:]) != 0 {
		return 0, false
	}
	return be.Uint32(record[at+2:]), true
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

func (m *markers) reset() {
	_, _ = ipv4.NewPacketConn(m.socket).WriteBatch(m.resets, 0) // markers that don't arrive are reported
}
