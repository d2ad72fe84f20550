// Package packet receives, parses and builds the IP packets that the director handles itself.
//
// Each watcher has its own sockets and filter, because they are open at different times. No packet wakes the process:
// a watcher reads what has arrived since its last round.
package packet

import (
	"fmt"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// IPVersions are the protocols of the two sockets that together get all IP packets.
var IPVersions = [...]uint16{unix.ETH_P_IP, unix.ETH_P_IPV6}

// Socket is a packet socket on all interfaces. It gets packets before the firewall does.
type Socket int

// Listen opens a socket whose queue has so many bytes. With one of IPVersions, it gets incoming packets from their IP header on.
// With unix.ETH_P_ALL, it gets whole frames, and outgoing ones too.
func Listen(protocol uint16, filter Filter, buffer int) (Socket, error) {
	kind := unix.SOCK_DGRAM
	if protocol == unix.ETH_P_ALL {
		kind = unix.SOCK_RAW
	}
	fd, err := unix.Socket(unix.AF_PACKET, kind|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return -1, fmt.Errorf("open a packet socket, which needs CAP_NET_RAW: %w", err)
	}
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, buffer)      // a smaller buffer also works
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, buffer) // beyond net.core.rmem_max
	if err = Socket(fd).Attach(filter); err == nil {
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: host.NetworkOrder(protocol)})
	}
	if err != nil {
		unix.Close(fd)
		return -1, fmt.Errorf("set up a packet socket: %w", err)
	}
	return Socket(fd), nil
}

// Attach replaces the socket's filter.
func (s Socket) Attach(filter Filter) error {
	raw, err := bpf.Assemble(filter)
	if err != nil {
		return err
	}
	program := make([]unix.SockFilter, len(raw))
	for i, r := range raw {
		program[i] = unix.SockFilter{Code: r.Op, Jt: r.Jt, Jf: r.Jf, K: r.K}
	}
	option := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	return unix.SetsockoptSockFprog(int(s), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &option)
}

// Arrived returns how many packets have passed the filter since its last call, and how many of them found the queue full.
func (s Socket) Arrived() (all, dropped int) {
	stats, _ := unix.GetsockoptTpacketStats(int(s), unix.SOL_PACKET, unix.PACKET_STATISTICS) // it fails only if s is closed
	return int(stats.Packets), int(stats.Drops)
}

// Receive passes up to limit packets to take, without waiting, and reports whether it has reached the limit.
// The bytes are valid only during the call.
func (s Socket) Receive(limit int, take func([]byte, *unix.SockaddrLinklayer)) (more bool) {
	var buf [snapLength]byte
	for range limit {
		n, from, err := unix.Recvfrom(int(s), buf[:], 0)
		if err != nil {
			return false
		}
		link, _ := from.(*unix.SockaddrLinklayer)
		take(buf[:n], link)
	}
	return true
}

// Close closes sockets without waiting, because the kernel takes up to 100 ms for each.
func Close(sockets ...Socket) {
	for _, s := range sockets {
		go unix.Close(int(s))
	}
}
