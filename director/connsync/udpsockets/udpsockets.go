// Package udpsockets finds the sockets of the kernel's sync daemons among all UDP sockets, of which a resolver has thousands.
//
// Source: sock_diag(7), and include/uapi/linux/inet_diag.h of the kernel.
package udpsockets

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/prometheus/procfs"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// Socket is a UDP socket of IPv4.
type Socket struct {
	Local, Remote netip.AddrPort
	UID, Inode    uint32
	Queued        uint32 // bytes that it has not read
	Drops         uint32
}

// noModule says that the kernel lacks udp_diag. Each further request would run modprobe.
var noModule atomic.Bool

// Multicast returns the sockets that are bound or connected to a multicast address.
func Multicast() ([]Socket, error) {
	if !noModule.Load() {
		list, err := askKernel()
		if err == nil {
			return list, nil
		}
		noModule.Store(errors.Is(err, unix.ENOENT))
	}
	return readList("/proc/thread-self")
}

// askKernel builds its own request, because package netlink has no filters.
func askKernel() (list []Socket, err error) {
	const requestSize, messageSize, attrFilter, attrMemory = 56, 72, 1, 7
	head := [requestSize]byte{unix.AF_INET, unix.IPPROTO_UDP, 1 << (attrMemory - 1), 0, 0xff, 0xff, 0xff, 0xff} // in any state
	request := nl.NewNetlinkRequest(unix.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
	request.AddRawData(append(head[:], nl.NewRtAttr(attrFilter, multicastFilter()).Serialize()...))
	messages, err := request.Execute(unix.NETLINK_SOCK_DIAG, unix.SOCK_DIAG_BY_FAMILY)
	number := binary.NativeEndian.Uint32
	for _, m := range messages { // struct inet_diag_msg
		s := Socket{
			Local:  netip.AddrPortFrom(netip.AddrFrom4([4]byte(m[8:])), binary.BigEndian.Uint16(m[4:])),
			Remote: netip.AddrPortFrom(netip.AddrFrom4([4]byte(m[24:])), binary.BigEndian.Uint16(m[6:])),
			Queued: number(m[56:]), UID: number(m[64:]), Inode: number(m[68:]),
		}
		for kind, value := range host.Attributes(m[messageSize:]) {
			if kind == attrMemory {
				s.Drops = number(value[4*unix.SK_MEMINFO_DROPS:])
			}
		}
		list = append(list, s)
	}
	return list, err
}

// multicastFilter is "src 224.0.0.0/4 or dst 224.0.0.0/4" of ss(8). An instruction says by how many bytes the filter
// advances if it matches, and if not. Its exact end accepts the socket, and 4 bytes beyond that reject it.
func multicastFilter() []byte {
	const jump, source, destination = 1, 7, 8
	instruction := func(code, yes byte, no uint16) []byte { return binary.NativeEndian.AppendUint16([]byte{code, yes}, no) }
	prefix := []byte{unix.AF_INET, 4, 0, 0, 0xff, 0xff, 0xff, 0xff, 224, 0, 0, 0} // with any port
	return slices.Concat(instruction(source, 16, 20), prefix, instruction(jump, 4, 20), instruction(destination, 16, 20), prefix)
}

func readList(dir string) (list []Socket, _ error) {
	proc, err := procfs.NewFS(dir)
	if err != nil {
		return nil, err
	}
	all, err := proc.NetUDP()
	for _, s := range all {
		if s.LocalAddr.IsMulticast() || s.RemAddr.IsMulticast() {
			list = append(list, Socket{
				Local:  netip.AddrPortFrom(netip.AddrFrom4([4]byte(s.LocalAddr)), uint16(s.LocalPort)),
				Remote: netip.AddrPortFrom(netip.AddrFrom4([4]byte(s.RemAddr)), uint16(s.RemPort)),
				UID:    uint32(s.UID), Inode: uint32(s.Inode), Queued: uint32(s.RxQueue), Drops: uint32(*s.Drops),
			})
		}
	}
	return list, err
}
