package transfer

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/ipvs/syncd"
	"github.com/ipvsd/ipvsd/director/table"
)

// Linux implements System. Only the goroutine of Run may use it.
type Linux struct {
	Kernel table.Kernel // has the timeout of TCP connections

	// Interfaces returns the interfaces that get virtual addresses, and so need filters even
	// if they have no address now. It may be nil.
	Interfaces func() []string

	made map[int]bool // interfaces on which this process created the qdisc clsact
}

const (
	connPath   = "/proc/thread-self/net/ip_vs_conn"
	datagram   = 1472 // maximum payload: an Ethernet frame without the headers
	burst      = 32   // datagrams before a pause, so that the receiver's buffer doesn't overflow
	burstPause = time.Millisecond
	idle       = 10  // after so many seconds without a packet, the sync daemon has already sent the connection
	timeWait   = 120 // the kernel's fixed timeout for the state TIME_WAIT, in seconds
)

// Send sends the connections to the multicast group of the daemon.
func (l *Linux) Send(ctx context.Context, d syncd.Daemon, pick *Filter) (int, error) {
	path := connPath
	if pick.ownOnly {
		path += "_sync" // has the origin of each connection before the last column
	}
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil // the module ip_vs isn't loaded, so there are no connections
	}
	if err != nil {
		return 0, fmt.Errorf("read connections: %v", err)
	}
	defer f.Close()
	out, err := dial(ctx, d)
	if err != nil {
		return 0, err
	}
	defer out.Close()
	timeouts, _ := l.Kernel.Timeouts(ctx) // on an error they are 0, and only TIME_WAIT is skipped
	return sendSelected(ctx, f, out, d.SyncID, pick, timeouts)
}

// sendSelected sends the selected connections from r, a table in the format of
// /proc/net/ip_vs_conn. timeouts are those of the kernel.
func sendSelected(ctx context.Context, r io.Reader, w io.Writer, syncID uint8, pick *Filter, timeouts table.Timeouts) (n int, err error) {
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
	lines := bufio.NewScanner(r)
	for ctx.Err() == nil && lines.Scan() {
		if m.full() || time.Since(flushed) > repeatInterval { // the clients wait, and a large table takes long
			if err := flush(); err != nil {
				return n, err
			}
		}
		line := lines.Bytes()
		if pick.ownOnly {
			rest, left := cutLastField(line)
			rest, origin := cutLastField(rest)
			if string(origin) != "LOCAL" {
				continue
			}
			line = append(rest, left...)
		}
		if alreadySynced(line, timeouts) {
			continue
		}
		c, ok := parseConn(string(line))
		if !ok {
			continue
		}
		to, ok := pick.wants(c)
		if !ok {
			continue
		}
		m.add(c, to)
		n++
	}
	if err := errors.Join(flush(), ctx.Err(), lines.Err()); err != nil {
		return n, fmt.Errorf("not all connections were sent: %w", err)
	}
	return n, nil
}

// alreadySynced reports whether a line is about an established or closed TCP connection
// that has been idle for so long that the sync daemon must have sent it. This is
// true for most connections of a large table, so it must be fast.
func alreadySynced(line []byte, timeouts table.Timeouts) bool {
	rest, last := cutLastField(line)
	left, err := strconv.Atoi(string(last))
	if err != nil || !bytes.HasPrefix(line, []byte("TCP ")) {
		return false
	}
	switch _, state := cutLastField(rest); string(state) {
	case "ESTABLISHED":
		return left < int(timeouts.TCP)-idle && left > int(timeouts.TCP)/2
	case "FIN_WAIT":
		return left < int(timeouts.TCPFin)-idle
	case "TIME_WAIT":
		return left < timeWait-idle
	}
	return false
}

func cutLastField(line []byte) (rest, field []byte) {
	line = bytes.TrimRight(line, " ")
	start := bytes.LastIndexByte(line, ' ') + 1
	return line[:start], line[start:]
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
