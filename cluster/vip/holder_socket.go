package vip

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// HolderFrame is a holder query, which asks the process of another director whether it holds
// an address, or the answer to one. These are Ethernet frames of their own type: unlike with
// ARP, no switch answers in the place of a dead machine, and a firewall for IP doesn't see them.
type HolderFrame struct {
	Link     int     // index of the interface
	MAC      [6]byte // of the other machine
	Addr     netip.Addr
	Answer   bool
	Lifetime time.Duration // in an answer: of the address; 0: the director doesn't hold it

	// Readiness marks the question whether the director would take the address over, and its answer: see Sealed.
	Readiness bool

	proof  holderProof
	sealed string // the encrypted report in an answer with Readiness
}

// holderType is the EtherType "Local Experimental 1" of IEEE 802. Other programs may use it,
// too, so each frame begins with holderMagic.
const (
	holderType  = 0x88b5
	holderMagic = "ipvsd"
)

// holderFormat follows holderMagic, big endian, and holderProof may follow it. Later versions may append fields and add kinds.
type holderFormat struct {
	Kind    uint8
	Addr    [16]byte // IPv4 as ::ffff:a.b.c.d
	Seconds uint16
}

const (
	holderQuery     = 1
	holderAnswer    = 2
	readinessQuery  = 3
	readinessAnswer = 4 // the report follows holderProof, after its length in two bytes
)

func (f HolderFrame) encode() []byte {
	w := holderFormat{holderQuery, f.Addr.As16(), uint16(min((f.Lifetime+time.Second-1)/time.Second, 0xffff))}
	switch {
	case f.Readiness && f.Answer:
		w.Kind = readinessAnswer
	case f.Readiness:
		w.Kind = readinessQuery
	case f.Answer:
		w.Kind = holderAnswer
	}
	b, _ := binary.Append([]byte(holderMagic), binary.BigEndian, w) // it fails only for types without a fixed size
	if f.proof.Nonce != 0 {
		b, _ = binary.Append(b, binary.BigEndian, f.proof)
	}
	if f.sealed != "" {
		b = binary.BigEndian.AppendUint16(b, uint16(len(f.sealed)))
		b = append(b, f.sealed...)
	}
	return b
}

func decodeHolderFrame(b []byte) (f HolderFrame, ok bool) {
	var w holderFormat
	b, ok = bytes.CutPrefix(b, []byte(holderMagic))
	n, err := binary.Decode(b, binary.BigEndian, &w)
	proofSize, _ := binary.Decode(b[n:], binary.BigEndian, &f.proof) // a frame that is too short has none
	f.Addr, f.Lifetime = netip.AddrFrom16(w.Addr).Unmap(), time.Duration(w.Seconds)*time.Second
	f.Answer = w.Kind == holderAnswer || w.Kind == readinessAnswer
	f.Readiness = w.Kind == readinessQuery || w.Kind == readinessAnswer
	if w.Kind == readinessAnswer && f.proof.Nonce != 0 {
		f.sealed = decodeSealed(b[n+proofSize:])
	}
	return f, ok && err == nil && w.Kind >= holderQuery && w.Kind <= readinessAnswer
}

// decodeSealed returns "" if the report is incomplete.
func decodeSealed(b []byte) string {
	var size uint16
	n, err := binary.Decode(b, binary.BigEndian, &size)
	if err != nil || len(b[n:]) < int(size) {
		return ""
	}
	return string(b[n:][:size])
}

// HolderSocket sends and receives holder frames on all interfaces. Its methods other than
// Receive don't block, and must be called from one goroutine only.
type HolderSocket struct {
	out     packetSender
	queries *recentQueries // nil before the first one
}

// Send sends a frame. One that doesn't fit into the buffer counts as lost on the network.
func (s *HolderSocket) Send(f HolderFrame) error {
	return ignoreFullBuffer(s.out.send(Link{Index: f.Link}, host.NetworkOrder(holderType), linkAddress(f.MAC), f.encode()))
}

// Probe sends an ARP probe or a neighbor solicitation to one machine. A NeighborWatcher
// receives the answer.
func (s *HolderSocket) Probe(l Link, addr netip.Addr, to [6]byte) error {
	return s.out.queryAt(l, addr, netip.Addr{}, linkAddress(to))
}

// Close closes the socket of Send and Probe.
func (s *HolderSocket) Close() { s.out.Close() }

// Receive writes the frames for this machine to a channel until ctx ends.
func (s *HolderSocket) Receive(ctx context.Context, log *slog.Logger, frames chan<- HolderFrame) {
	logged := ""
	worker.Retry(ctx, func(ctx context.Context) error { return receiveHolderFrames(ctx, frames) }, func(err error) {
		if err.Error() != logged {
			logged = err.Error()
			log.Warn("reading other directors' queries for the active director failed, retrying", "err", err)
		}
	})
}

func receiveHolderFrames(ctx context.Context, frames chan<- HolderFrame) error {
	fd, err := packetSocket()
	if err != nil {
		return err
	}
	err = errors.Join(unix.SetNonblock(fd, true), unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: host.NetworkOrder(holderType)}))
	file := os.NewFile(uintptr(fd), "packet socket")
	defer file.Close()
	if err != nil {
		return fmt.Errorf("set up a packet socket: %w", err)
	}
	defer context.AfterFunc(ctx, func() { file.Close() })()
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	buf := make([]byte, 1500)
	for {
		var n int
		var sender unix.Sockaddr
		closed := raw.Read(func(fd uintptr) bool {
			n, sender, err = unix.Recvfrom(int(fd), buf, unix.MSG_DONTWAIT)
			return err != unix.EAGAIN
		})
		if err := cmp.Or(closed, err); err != nil {
			return err
		}
		f, ok := decodeHolderFrame(buf[:n])
		from, _ := sender.(*unix.SockaddrLinklayer)
		if !ok || from == nil || from.Pkttype != unix.PACKET_HOST && from.Pkttype != unix.PACKET_BROADCAST {
			continue
		}
		f.Link, f.MAC = from.Ifindex, [6]byte(from.Addr[:6])
		select {
		case frames <- f:
		case <-ctx.Done():
			return nil
		}
	}
}
