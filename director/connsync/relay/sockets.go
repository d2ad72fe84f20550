package relay

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/connsync/udpsockets"
)

var (
	masterGroup = netip.MustParseAddr("239.255.81.1")
	backupGroup = netip.MustParseAddr("239.255.81.2")

	// writerAddr is the source of the messages to the backup. No machine has it (RFC 7600), so only root can send from it.
	writerAddr = netip.MustParseAddr("192.0.0.8")
)

const (
	loopback   = 1        // the index of lo
	maxBatch   = 512      // messages that are passed on together
	readBuffer = 16 << 20 // some seconds at the highest rates, because a loss costs a whole table
	writeSize  = 16 << 10

	// The backup's socket has room for about 200 KB, counted with what the kernel adds to each message.
	writeWindow, messageOverhead = 100 << 10, 1 << 10
	kernelPatience               = 2 * time.Second
)

// sockets are the relay's ends on lo. Each has the port of its daemon to itself, so no local user can listen there.
type sockets struct {
	master, backup netip.AddrPort
	syncID         uint8
	from           *os.File     // from the master. It stays out of Go's poller, which would wake a thread for each message
	to             *net.UDPConn // to the backup
	toInode        uint32
	lost           func(Loss)
	blocked        atomic.Bool // the last message to the backup didn't arrive

	received, discarded atomic.Bool // since the last check: a message from the master, and one from another source

	writing   sync.Mutex
	unsettled int // bytes written since the backup's socket was last empty

	inspecting sync.Mutex // held to change last
	last       atomic.Pointer[seen]
}

func openSockets(syncID uint8, lost func(Loss)) (*sockets, error) {
	so := &sockets{syncID: syncID, lost: lost}
	so.last.Store(&seen{})
	var err error
	so.from, so.master, err = bindGroup(netip.AddrPortFrom(masterGroup, 0), loopback, func(fd int) error {
		return errors.Join(enlargeBuffer(fd, readBuffer), unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_ALL, 0)) // only from lo
	})
	if err != nil {
		return nil, fmt.Errorf("listen on lo: %w", err)
	}
	so.to, so.backup, err = listenGroup(netip.AddrPortFrom(backupGroup, 0), loopback, func(fd int) error {
		var stat unix.Stat_t
		err := unix.Fstat(fd, &stat)
		so.toInode = uint32(stat.Ino)
		return errors.Join(err, allowAnySource(fd))
	})
	if err != nil {
		_ = so.from.Close()
		return nil, fmt.Errorf("listen on lo: %w", err)
	}
	return so, nil
}

// sharePort lets another socket bind to the backup's port, or ends that. If it fails, the backup's start does.
func (so *sockets) sharePort(share bool) {
	value := 0
	if share {
		value = 1
	}
	_ = control(so.to, func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, value) })
}

func (so *sockets) close() {
	_ = control(so.from, func(fd int) error { return unix.Shutdown(fd, unix.SHUT_RD) }) // wakes read
	_ = so.from.Close()
	_ = so.to.Close()
}

// read waits for messages of the master, and passes on all that are there.
func (so *sockets) read(buf []byte, f func(message []byte)) error {
	return control(so.from, func(fd int) error {
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, -1) // after a signal there is just no message
		for range maxBatch {
			n, from, err := unix.Recvfrom(fd, buf, 0)
			if err != nil || n == 0 {
				break
			}
			a, ok := from.(*unix.SockaddrInet4)
			if !ok || !isFrom(so.last.Load().source, netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))) {
				so.discarded.Store(true)
				continue
			}
			so.received.Store(true)
			f(buf[:n])
		}
		return nil
	})
}

// isFrom reports whether a message comes from a socket. On a machine without IPv4, the master has its port on all addresses.
func isFrom(socket, from netip.AddrPort) bool {
	return socket == from || socket.Addr().IsUnspecified() && socket.Port() == from.Port()
}

func (so *sockets) writeRecords(records []byte) error {
	for m := range pack(records, so.syncID, writeSize) {
		if err := so.write(m); err != nil {
			return err
		}
	}
	return nil
}

// write sends a message to the backup. The socket gets a copy, which shows that no firewall has dropped it.
func (so *sockets) write(message []byte) error {
	so.writing.Lock()
	defer so.writing.Unlock()
	if so.unsettled > writeWindow || so.last.Load().backup == 0 {
		if err := so.awaitBackup(); err != nil {
			return err
		}
	}
	so.unsettled += 2*len(message) + messageOverhead
	err := sendFrom(so.to, writerAddr, so.backup, message)
	if err == nil {
		_ = so.to.SetReadDeadline(time.Now().Add(kernelPatience))
		_, err = so.to.Read(make([]byte, 1))
	}
	if so.blocked.Swap(err != nil) != (err != nil) {
		so.lost(FromMaster) // the master's messages have met the same firewall
	}
	if err != nil {
		return errors.New("messages to the kernel's IPVS sync daemon (backup) don't arrive; " +
			"let the firewall accept all packets on the interface lo")
	}
	return nil
}

func (so *sockets) settle() error {
	so.writing.Lock()
	defer so.writing.Unlock()
	if so.unsettled == 0 {
		return nil
	}
	return so.awaitBackup()
}

// awaitBackup waits until the backup's socket is empty.
func (so *sockets) awaitBackup() error {
	for began := time.Now(); time.Since(began) < kernelPatience; time.Sleep(time.Millisecond) {
		switch now, err := so.inspect(); {
		case err != nil:
			return err
		case now.backup == 0:
			return errNoBackup
		case !now.queued:
			so.unsettled = 0
			return nil
		}
	}
	return errors.New("the kernel's IPVS sync daemon (backup) doesn't read its messages")
}

// seen is what the kernel says about the sockets on both groups.
type seen struct {
	continuity
	queued bool // the backup has unread messages
}

// continuity stays the same as long as no message is lost.
type continuity struct {
	source                   netip.AddrPort // of the master; invalid: it isn't running
	backup                   uint32         // the inode of its socket; 0: it isn't running
	backupDrops, readerDrops uint32
}

// lossSince returns what a change may have lost.
func (c continuity) lossSince(before continuity) Loss {
	switch {
	case c.readerDrops > before.readerDrops:
		return Overflow
	case c.source != before.source:
		return FromMaster
	}
	return ToBackup
}

func (s seen) complete() bool { return s.source.IsValid() && s.backup != 0 }

// inspect reads the state of the sockets. It follows a new master, and reports a loss.
func (so *sockets) inspect() (now seen, err error) {
	so.inspecting.Lock()
	defer so.inspecting.Unlock()
	for range 3 { // the list skips a line if another socket is closed meanwhile
		list, err := udpsockets.Multicast()
		if err != nil {
			return now, err
		}
		if now = so.find(list); now.continuity == so.last.Load().continuity {
			return now, nil
		}
	}
	before := so.last.Swap(new(now))
	so.lost(now.lossSince(before.continuity))
	return now, nil
}

func (so *sockets) find(list []udpsockets.Socket) (s seen) {
	for _, socket := range list {
		switch {
		case socket.UID != 0 && int(socket.UID) != os.Geteuid():
		case socket.Remote == so.master:
			s.source = socket.Local
		case socket.Local == so.master:
			s.readerDrops = socket.Drops
		case socket.Local == so.backup && socket.Inode != so.toInode:
			s.backup, s.backupDrops = socket.Inode, socket.Drops
			s.queued = socket.Queued > 0
		}
	}
	return s
}
