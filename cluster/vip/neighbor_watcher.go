package vip

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// Announcement is another machine's claim that it has an address, received on
// an interface. It is an answer to a query or an unsolicited announcement.
type Announcement struct {
	Interface string
	Addr      netip.Addr
	MAC       [6]byte
}

// WatchedInterface is an interface and the addresses to watch on it.
type WatchedInterface struct {
	Link  Link
	Addrs []netip.Addr
}

// NeighborWatcher queries neighbors for addresses and continuously receives
// their claims. A socket filter passes only frames about the watched addresses.
// The goroutines in Run own the listening sockets. Query has its own socket and
// must be called from one goroutine only.
type NeighborWatcher struct {
	log   *slog.Logger
	heard chan Announcement
	wake  worker.Signal
	out   packetSender // only accessed by Query

	mu      sync.Mutex
	sockets []*listenSocket
}

// NewNeighborWatcher returns a NeighborWatcher. It receives nothing until Run.
func NewNeighborWatcher(log *slog.Logger) *NeighborWatcher {
	return &NeighborWatcher{log: log, heard: make(chan Announcement, 16), wake: worker.NewSignal()}
}

// Watch replaces the watched interfaces. Sockets that are still needed stay open.
func (e *NeighborWatcher) Watch(interfaces []WatchedInterface) {
	e.mu.Lock()
	defer e.mu.Unlock()
	old := e.sockets
	e.sockets = socketsFor(interfaces)
	for i, b := range e.sockets {
		if j := slices.IndexFunc(old, b.equal); j >= 0 {
			e.sockets[i] = old[j]
		}
	}
	e.wake.Set()
}

// Announcements returns the channel of claims from other machines. Claims that
// are not read yet wait in the socket buffers.
func (e *NeighborWatcher) Announcements() <-chan Announcement { return e.heard }

// Pending returns the claims that wait in the socket buffers, without blocking.
// Call it before you conclude that no machine has answered: on a busy machine,
// the goroutines that fill Announcements may not have run since the query was
// sent.
func (e *NeighborWatcher) Pending() (claims []Announcement) {
	e.mu.Lock()
	defer e.mu.Unlock()
	buf := make([]byte, 2048)
	for _, b := range e.sockets {
		for i := 0; i < pendingMax && b.raw != nil; i++ {
			c, ok, failed := Announcement{}, false, error(nil)
			// Don't use raw.Read: the listening goroutine holds its lock.
			err := b.raw.Control(func(fd uintptr) { c, ok, failed = b.next(fd, buf) })
			if err != nil || failed != nil {
				break // the buffer is empty, or there is an error, which the listening goroutine reports
			}
			if ok {
				claims = append(claims, c)
			}
		}
	}
	return claims
}

// pendingMax is more than the number of frames that fit into a socket's buffer:
// the kernel doubles the buffer's size, and each frame takes at least 512 bytes
// of it. Without this limit, a flood of frames could keep Pending from
// returning. Frames that arrive while Pending reads may be left for the next
// call.
const pendingMax = 2 * receiveBuffer / 512

// Query asks on an interface which machine has an address. The sender address
// is from, another address of this machine. If from is zero, the sender is
// unspecified, and the query changes no neighbor cache. Query does not block.
func (e *NeighborWatcher) Query(l Link, addr, from netip.Addr) error {
	return e.out.query(l, addr, from)
}

type listenSocket struct {
	link  int
	name  string
	addrs []netip.Addr // of one family, sorted

	raw syscall.RawConn // for Pending, guarded by NeighborWatcher.mu; nil: not open
}

func (b *listenSocket) equal(o *listenSocket) bool {
	return b.link == o.link && b.name == o.name && slices.Equal(b.addrs, o.addrs)
}

// socketsFor returns the sockets that the watched interfaces need: one for each
// interface and address family.
func socketsFor(interfaces []WatchedInterface) (out []*listenSocket) {
	for _, r := range interfaces {
		if !r.Link.Ethernet {
			continue
		}
		for _, six := range []bool{false, true} {
			b := &listenSocket{link: r.Link.Index, name: r.Link.Name}
			for _, a := range r.Addrs {
				if a.Is6() == six {
					b.addrs = append(b.addrs, a)
				}
			}
			slices.SortFunc(b.addrs, netip.Addr.Compare)
			if b.addrs = slices.Compact(b.addrs); len(b.addrs) > 0 {
				out = append(out, b)
			}
		}
	}
	return out
}

// Run receives claims until ctx ends.
func (e *NeighborWatcher) Run(ctx context.Context) {
	defer e.out.Close()
	worker.ForEach(ctx, e.wake, func() []*listenSocket {
		e.mu.Lock()
		defer e.mu.Unlock()
		return e.sockets
	}, e.keepOpen)
}

// keepOpen runs receive until ctx ends, and restarts it after errors.
func (e *NeighborWatcher) keepOpen(ctx context.Context, b *listenSocket) {
	logged := ""
	worker.Retry(ctx, func(ctx context.Context) error { return e.receive(ctx, b) }, func(err error) {
		if err.Error() != logged {
			logged = err.Error()
			e.log.Warn("reading ARP and neighbor advertisements failed, retrying", "interface", b.name, "err", err)
		}
	})
}

// open opens the socket. It binds it only after the filter is attached, so that no
// other packets get in: a director's interface may receive any number of them.
func (b *listenSocket) open() (fd int, err error) {
	if fd, err = packetSocket(); err != nil {
		return -1, err
	}
	to := &unix.SockaddrLinklayer{Protocol: ethARP, Ifindex: b.link}
	if b.addrs[0].Is6() {
		to.Protocol = ethIPv6
	}
	err = packet.Socket(fd).Attach(onlyClaims(b.addrs))
	if err == nil {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, receiveBuffer) // a smaller buffer also works
		err = unix.SetNonblock(fd, true)
	}
	if err == nil {
		err = unix.Bind(fd, to)
	}
	if err != nil {
		unix.Close(fd)
		return -1, fmt.Errorf("set up a packet socket: %w", err)
	}
	return fd, nil
}

// receiveBuffer has space for the answers to a thousand probes.
const receiveBuffer = 1 << 20

// receive opens a socket and reads claims from it until ctx ends.
func (e *NeighborWatcher) receive(ctx context.Context, b *listenSocket) error {
	fd, err := b.open()
	if err != nil {
		return err
	}
	f := os.NewFile(uintptr(fd), "packet socket")
	defer f.Close()
	defer context.AfterFunc(ctx, func() { f.Close() })()
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	e.setOpen(b, raw)
	defer e.setOpen(b, nil)
	buf := make([]byte, 2048)
	for {
		c, ok, err := b.receive(raw, buf)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		select {
		case e.heard <- c:
		case <-ctx.Done():
			return nil
		}
	}
}

func (e *NeighborWatcher) setOpen(b *listenSocket, raw syscall.RawConn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	b.raw = raw
}

// receive waits for a frame and parses it. It also fails if the interface went down.
func (b *listenSocket) receive(raw syscall.RawConn, buf []byte) (c Announcement, ok bool, err error) {
	closed := raw.Read(func(fd uintptr) bool {
		c, ok, err = b.next(fd, buf)
		return err != unix.EAGAIN
	})
	return c, ok, cmp.Or(closed, err)
}

// next parses the next frame in the socket's buffer. It returns false if that is not
// another machine's claim to a watched address.
func (b *listenSocket) next(fd uintptr, buf []byte) (c Announcement, ok bool, err error) {
	n, sender, err := unix.Recvfrom(int(fd), buf, unix.MSG_DONTWAIT)
	from, _ := sender.(*unix.SockaddrLinklayer)
	if from == nil || from.Pkttype == unix.PACKET_OUTGOING {
		return c, false, err
	}
	// The socket also gets the frames of other VLANs: with the index of their interface, or as for another host if they have none.
	if from.Ifindex != b.link || from.Pkttype == unix.PACKET_OTHERHOST {
		return c, false, nil
	}
	if b.addrs[0].Is6() {
		c, ok = claimNA(buf[:n], [6]byte(from.Addr[:6]))
	} else {
		c, ok = claimARP(buf[:n])
	}
	c.Interface = b.name
	_, ours := slices.BinarySearchFunc(b.addrs, c.Addr, netip.Addr.Compare)
	return c, ok && ours, nil
}

// onlyClaims returns a filter that accepts ARP packets whose sender address,
// and neighbor advertisements whose target address, ends with the same 4 bytes
// as one of addrs. A packet begins with the ARP or IPv6 header.
func onlyClaims(addrs []netip.Addr) packet.Filter {
	accept := bpf.RetConstant{Val: 0xffff}
	filter := packet.Filter{bpf.LoadAbsolute{Off: 14, Size: 4}} // the sender's address
	if addrs[0].Is6() {
		nextHeader, icmpType := bpf.LoadAbsolute{Off: 6, Size: 1}, bpf.LoadAbsolute{Off: 40, Size: 1}
		filter = slices.Concat(
			packet.Filter{nextHeader}, packet.Require(bpf.JumpEqual, protoICMPv6),
			packet.Filter{icmpType}, packet.Require(bpf.JumpEqual, icmpAdvertisement),
			packet.Filter{bpf.LoadAbsolute{Off: 60, Size: 4}}, // the target's last 4 bytes
		)
	}
	if len(addrs) > maxFilter {
		return append(filter, accept)
	}
	for _, a := range addrs {
		b := a.AsSlice()
		last := binary.BigEndian.Uint32(b[len(b)-4:])
		filter = append(filter, packet.Unless(bpf.JumpNotEqual, last, packet.Filter{accept})...)
	}
	return append(filter, packet.Reject)
}

// maxFilter keeps the filter within net.core.optmem_max, which is 20 KB before
// Linux 6.9. For more addresses, it accepts all claims.
const maxFilter = 256
