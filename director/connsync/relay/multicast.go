package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// The kernel's default, which keepalived uses.
var networkGroup = netip.MustParseAddrPort("224.0.0.81:8848")

// Multicast exchanges records with sync daemons that other machines run on the network.
type Multicast struct {
	socket *net.UDPConn
	syncID uint8
}

// OpenMulticast joins the group on an interface.
func OpenMulticast(link int, syncID uint8) (*Multicast, error) {
	socket, _, err := listenGroup(networkGroup, link, func(fd int) error {
		return errors.Join(enlargeBuffer(fd, 1<<20),
			unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1), // keepalived's backup daemon may still run
			unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX, link),
			unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_LOOP, 0))
	})
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", networkGroup, err)
	}
	return &Multicast{socket, syncID}, nil
}

// Close leaves the group.
func (m *Multicast) Close() { _ = m.socket.Close() }

// Send never blocks. What the network doesn't take is lost, as with the kernel's own multicast.
func (m *Multicast) Send(records []byte) {
	to := &unix.SockaddrInet4{Addr: networkGroup.Addr().As4(), Port: int(networkGroup.Port())}
	for message := range pack(records, m.syncID, maxMessage) {
		_ = control(m.socket, func(fd int) error { return unix.Sendto(fd, message, unix.MSG_DONTWAIT, to) })
	}
}

// Receive passes what arrives to write. When ctx ends, it closes the socket and returns.
func (m *Multicast) Receive(ctx context.Context, write func(records []byte) error) {
	defer context.AfterFunc(ctx, m.Close)()
	defer m.Close()
	buf := make([]byte, 64<<10)
	var p patience
	for ctx.Err() == nil {
		n, err := m.socket.Read(buf)
		if err == nil && n >= headerSize && buf[1] == m.syncID {
			p.try(ctx, func() error { return write(body(buf[:n])) })
		}
	}
}

const backupPause = 3 * time.Second

// patience repeats a write while the backup is being replaced; the socket keeps what follows. In a longer pause,
// messages are dropped, because they would be out of date.
type patience struct {
	firstFailure, lastFailure time.Time // of the present pause
}

func (p *patience) try(ctx context.Context, write func() error) {
	if time.Since(p.lastFailure) > backupPause { // the backup may have run meanwhile
		p.firstFailure = time.Now()
	}
	for write() != nil {
		p.lastFailure = time.Now()
		if time.Since(p.firstFailure) >= backupPause || !worker.Sleep(ctx, 50*time.Millisecond) {
			return
		}
	}
	p.lastFailure = time.Time{}
}
