package lab

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The flags of a Flood.
const (
	SYN = 0x02
	ACK = 0x10
	FIN = 0x01
)

// Flood is a series of small TCP packets from clients that don't exist. They are numbered, and
// have addresses in 198.18.0.0/15, which is reserved for benchmarks.
type Flood struct {
	Via      net.HardwareAddr // the next hop
	To       netip.AddrPort   // IPv4
	Flags    byte
	First, N int // the packets come from the N clients that begin with number First, in a mixed order
	Packets  int // rounded up to a multiple of 100

	Then      []byte // the flags of further packets that follow each one
	PerSecond int    // 0: as fast as possible. The time of the pauses doesn't count
}

// Flood sends the packets from eth0 as fast as it can, and returns how long that took. The kernel
// forwards each packet before it sends the next, so this time includes the work of the next hops.
func (h *Host) Flood(f Flood) time.Duration {
	h.t.Helper()
	fd, err := h.blockingPacketSocket("eth0")
	if err != nil {
		h.t.Fatalf("lab: %s: flood: %v", h.Name, err)
	}
	defer unix.Close(fd)

	// One system call for each packet would cost more than forwarding it.
	const batch, size, stride = 100, 14 + 20 + 20, 15485863 // the stride is a prime, so each client has its turn
	var frames [batch][size]byte
	var vectors [batch]unix.Iovec
	var messages [batch]message
	be, from := binary.BigEndian, h.MAC()
	for i := range frames {
		b := append(append(frames[i][:0], f.Via...), from...)
		b = append(b, 8, 0, 0x45, 0, 0, 40, 0, 0, 0, 0, 64, unix.IPPROTO_TCP, 0, 0, 0, 0, 0, 0)
		b = be.AppendUint16(append(append(b, f.To.Addr().AsSlice()...), 0, 0), f.To.Port())
		b = append(b, 0, 0, 0, 1, 0, 0, 0, 1, 5<<4, f.Flags, 0xff, 0xff) // IPVS ignores the checksum; a real server drops the packet
		vectors[i].Base, messages[i].Iov = &b[0], &vectors[i]
		vectors[i].SetLen(size)
		messages[i].SetIovlen(1)
	}
	send := func(flags byte) {
		for i := range frames {
			frames[i][14+20+13] = flags
		}
		for rest := messages[:]; len(rest) > 0; {
			sent, errno := sendMessages(fd, rest)
			if errno == 0 {
				rest = rest[sent:]
			} else if errno != unix.EINTR {
				h.t.Fatalf("lab: %s: flood: %v", h.Name, errno)
			}
		}
	}
	began, paused := time.Now(), time.Duration(0)
	for n := 0; n < f.Packets; {
		for i := range frames {
			ip, client := frames[i][14:], f.First+n*stride%f.N
			be.PutUint32(ip[12:], 198<<24|18<<16|uint32(client&0x1ffff))
			be.PutUint16(ip[20:], uint16(1024+client>>17))
			be.PutUint16(ip[10:], 0)
			be.PutUint16(ip[10:], internetChecksum(ip[:20]))
			n++
		}
		send(f.Flags)
		for _, flags := range f.Then {
			send(flags)
		}
		if f.PerSecond > 0 {
			from := time.Now()
			time.Sleep(time.Until(began.Add(time.Duration(n) * time.Second / time.Duration(f.PerSecond))))
			paused += time.Since(from)
		}
	}
	return time.Since(began) - paused
}

// blockingPacketSocket opens a raw socket that Go's poller doesn't know. That would wake a thread for each packet.
func (h *Host) blockingPacketSocket(ifname string) (fd int, _ error) {
	socket, err := h.packetSocket(ifname, 0)
	if err != nil {
		return -1, err
	}
	fd, err = unix.FcntlInt(socket.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	return fd, errors.Join(err, socket.Close(), unix.SetNonblock(fd, false))
}

// message is the kernel's struct mmsghdr.
type message struct {
	unix.Msghdr
	sent uint32
}

// sendMessages is sendmmsg(2).
func sendMessages(fd int, list []message) (sent int, _ unix.Errno) {
	first := unsafe.Pointer(&list[0])
	n, _, errno := unix.Syscall6(unix.SYS_SENDMMSG, uintptr(fd), uintptr(first), uintptr(len(list)), 0, 0, 0)
	return int(n), errno
}
