package served

import (
	"context"
	"math"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"golang.org/x/net/bpf"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

const (
	// The sockets are read once in each round, so packets never wake the process. When a buffer is full, the kernel
	// stops copying packets into it; those in the buffer are then a sample.
	socketBuffer = 208 << 10
	maxPackets   = 1024 // read from one socket in one round

	// Of so many SYNs that are not fromClient, the filter accepts one. A flood of them would leave no room for clients.
	scanStep = 16

	sampleTime = 150 * time.Millisecond // in each round of a busy director
)

// segment is a TCP packet that opens or resets a connection.
type segment struct {
	from, to netip.AddrPort
	seq      uint32
	reset    bool
	size     int // of the headers of a SYN that is fromClient, and otherwise 0
}

// arrivals are the attempts to connect to this machine, or through it, in one round.
type arrivals struct {
	clients map[netip.AddrPort][]netip.AddrPort // by destination: the clients, without scanners
	scans   map[netip.AddrPort]int              // by destination: the estimated number of other attempts
	sizes   map[netip.AddrPort]int              // by destination: the sum of the sizes of the clients' SYNs
	partial bool                                // there were more
}

// sortArrivals separates clients from scanners. A SYN scanner resets the connection as soon as the server answers.
func sortArrivals(list []segment, partial bool) arrivals {
	a := arrivals{clients: map[netip.AddrPort][]netip.AddrPort{}, scans: map[netip.AddrPort]int{}, partial: partial}
	a.sizes = map[netip.AddrPort]int{}
	seen, resets := map[segment]bool{}, map[netip.AddrPort]int{}
	for _, s := range list {
		seen[s] = true
	}
	for _, s := range list {
		switch {
		case s.reset || !seen[s]:
		case s.size == 0:
			a.scans[s.to] += scanStep
		case seen[segment{from: s.from, to: s.to, seq: s.seq + 1, reset: true}]:
			a.scans[s.to]++
			resets[s.to]++
		default:
			a.clients[s.to] = append(a.clients[s.to], s.from)
			a.sizes[s.to] += s.size
			delete(seen, s) // a repeated SYN is no other client
		}
	}
	for to, n := range resets {
		if n >= len(a.clients[to]) { // the rest is the end of the scan, whose resets are still on their way
			delete(a.clients, to)
		}
	}
	return a
}

// segmentSizeOption is the length of the only TCP option that most scanners and floods send. Operating systems send more.
const segmentSizeOption = 4

func fromClient(syn packet.Header) bool { return syn.Options > segmentSizeOption }

// parseSegment parses an IP packet that has passed the filter.
func parseSegment(b []byte) (segment, bool) {
	h, ok := packet.Parse(b)
	s := segment{from: h.From, to: h.To, seq: h.Seq, reset: h.Flags&packet.RST != 0}
	if !s.reset && fromClient(h) {
		s.size = h.Size
	}
	return s, ok
}

// filter accepts TCP packets with SYN or RST and without ACK that other machines have sent to this one.
func filter(version uint16) packet.Filter {
	atRandom := slices.Concat(packet.Filter{bpf.LoadExtension{Num: bpf.ExtRand}}, packet.Require(bpf.JumpLessOrEqual, math.MaxUint32/scanStep))
	thinScans := slices.Concat(packet.LoadHeaderSize, packet.Unless(bpf.JumpGreaterThan, packet.TCPHeaderSize+segmentSizeOption, atRandom))
	return slices.Concat(
		packet.LoadTCPFlags(version),
		packet.Require(bpf.JumpBitsNotSet, packet.ACK),
		packet.Require(bpf.JumpBitsSet, packet.SYN|packet.RST),
		packet.Unless(bpf.JumpBitsSet, packet.RST, thinScans),
		packet.FromOtherMachines,
	)
}

// arrivals returns those since its last call. The sockets add CPU time to each packet, so a busy director opens them only for a
// sample. That is for the next call: its handshakes are over by then.
func (w *Watcher) arrivals(ctx context.Context, now time.Time) (arrivals, error) {
	sample, sampled := w.sample, w.meter.Busy()
	w.sample = nil
	_ = w.meter.Read(now) // after an error, the sockets stay open
	list, partial, err := w.receive()
	if err == nil && w.meter.Busy() {
		worker.Sleep(ctx, sampleTime)
		w.sample, _, err = w.receive()
		w.closeSockets()
	}
	return sortArrivals(append(sample, list...), partial || sampled), err
}

// receive returns the segments since its last call, and whether there were more. The first call opens the sockets.
func (w *Watcher) receive() (list []segment, partial bool, _ error) {
	for _, version := range packet.IPVersions[len(w.sockets):] {
		socket, err := packet.Listen(version, filter(version), socketBuffer)
		if err != nil {
			return nil, false, err
		}
		w.sockets = append(w.sockets, socket)
	}
	for _, socket := range w.sockets {
		all, dropped := socket.Arrived()
		partial = partial || dropped > 0
		socket.Receive(min(all-dropped, maxPackets), func(b []byte, _ *unix.SockaddrLinklayer) {
			if s, ok := parseSegment(b); ok {
				list = append(list, s)
			}
		})
	}
	return list, partial, nil
}

// Close closes the sockets. The next round opens them again.
func (w *Watcher) Close() {
	w.closeSockets()
	w.meter.Close()
	*w = Watcher{Kernel: w.Kernel}
}

func (w *Watcher) closeSockets() {
	packet.Close(w.sockets...)
	w.sockets = nil
}
