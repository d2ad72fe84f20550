package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/internal/conns"
	"github.com/ipvsd/ipvsd/director/ipvs/syncd"
	"github.com/ipvsd/ipvsd/director/table"
)

// Linux implements System. Send may run beside the other methods, which only the goroutine of Run may use.
type Linux struct {
	Kernel table.Kernel // has the timeout of TCP connections

	// Interfaces returns the interfaces that get virtual addresses, and so need filters even
	// if they have no address now. It may be nil.
	Interfaces func() []string

	made map[int]bool // interfaces on which this process created the qdisc clsact
}

const (
	datagram   = 1472 // maximum payload: an Ethernet frame without the headers
	burst      = 32   // datagrams before a pause, so that the receiver's buffer doesn't overflow
	burstPause = time.Millisecond
	idle       = 10  // after so many seconds without a packet, the sync daemon has already sent the connection
	timeWait   = 120 // the kernel's fixed timeout for the state TIME_WAIT, in seconds
)

// Send sends the connections to the multicast group of the daemon.
func (l *Linux) Send(ctx context.Context, d syncd.Daemon, pick *Filter) (int, error) {
	list := conns.List
	if pick.ownOnly {
		list = conns.ListOrigins
	}
	out, err := dial(ctx, d)
	if err != nil {
		return 0, err
	}
	defer out.Close()
	timeouts, _ := l.Kernel.Timeouts(ctx) // on an error they are 0, and only TIME_WAIT is skipped
	return sendSelected(list(ctx), out, d.SyncID, pick, timeouts)
}

// sendSelected sends the selected connections of the list. timeouts are those of the kernel.
func sendSelected(list conns.Entries, w io.Writer, syncID uint8, pick *Filter, timeouts table.Timeouts) (n int, err error) {
	m := message{syncID: syncID}
	sent, flushed := 0, time.Now()
	flush := func() error {
		flushed = time.Now()
		b := m.take()
		if b == nil {
			return nil
		}
		if _, err := w.Write(b); err != nil {
			return fmt.Errorf("send connections: %v", err)
		}
		if sent++; sent%burst == 0 {
			time.Sleep(burstPause)
		}
		return nil
	}
	for e, err := range list {
		if errors.Is(err, os.ErrNotExist) {
			return 0, nil // the module ip_vs isn't loaded, so there are no connections
		} else if err != nil {
			return n, fmt.Errorf("not all connections were sent: %w", errors.Join(err, flush()))
		}
		now := time.Now()
		if m.full() || now.Sub(flushed) > repeatInterval { // the clients wait, and a large table takes long
			if err := flush(); err != nil {
				return n, err
			}
		}
		overdue := !pick.halfOpenFrom.IsZero() && now.After(pick.halfOpenFrom)
		if pick.ownOnly && e.Synced || overdue && e.State != "SYN_RECV" || alreadySynced(e, timeouts) {
			continue
		}
		c, ok := connOf(e)
		if !ok {
			continue
		}
		// By now the client may have repeated its SYN and got another real server. The receiver
		// keeps that connection only if the message says that this one is inactive.
		c.active = c.active && !overdue
		if to, ok := pick.wants(c); ok {
			m.add(c, to)
			n++
		}
	}
	return n, flush()
}

// alreadySynced reports whether an entry is an established or closed TCP connection
// that has been idle for so long that the sync daemon must have sent it.
func alreadySynced(e conns.Entry, timeouts table.Timeouts) bool {
	if e.Protocol != table.TCP {
		return false
	}
	switch e.State {
	case "ESTABLISHED":
		return e.Left < int(timeouts.TCP)-idle && e.Left > int(timeouts.TCP)/2
	case "FIN_WAIT":
		return e.Left < int(timeouts.TCPFin)-idle
	case "TIME_WAIT":
		return e.Left < timeWait-idle
	}
	return false
}

// dial opens a socket that sends to the multicast group of the daemon, but not
// to the backup daemon of this machine.
func dial(ctx context.Context, d syncd.Daemon) (io.WriteCloser, error) {
	link, err := net.InterfaceByName(d.Interface)
	if err != nil {
		return nil, fmt.Errorf("send connections on %s: %v", d.Interface, err)
	}
	if link.Flags&net.FlagRunning == 0 { // the kernel would accept the packets and drop them
		return nil, fmt.Errorf("send connections on %s: it has no carrier", d.Interface)
	}
	multicast := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		var failed error
		err := raw.Control(func(fd uintptr) {
			s := int(fd)
			failed = errors.Join(
				unix.SetsockoptIPMreqn(s, unix.IPPROTO_IP, unix.IP_MULTICAST_IF, &unix.IPMreqn{Ifindex: int32(link.Index)}),
				unix.SetsockoptInt(s, unix.IPPROTO_IP, unix.IP_MULTICAST_TTL, int(d.TTL)),
				unix.SetsockoptInt(s, unix.IPPROTO_IP, unix.IP_MULTICAST_LOOP, 0))
		})
		return errors.Join(err, failed)
	}}
	c, err := multicast.DialContext(ctx, "udp4", netip.AddrPortFrom(d.Group, d.Port).String())
	if err != nil {
		return nil, fmt.Errorf("send connections on %s: %v", d.Interface, err)
	}
	return c, nil
}
