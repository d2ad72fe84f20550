package deadconns

import (
	"cmp"
	"encoding/binary"
	"errors"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// socket is a struct inet_diag_msg; see sock_diag(7). Package netlink can neither select a port nor destroy an IPv6 socket.
type socket []byte

// Offsets in a socket.
const (
	localPort  = 4
	remotePort = 6
	localAddr  = 8
	remoteAddr = 24
	endOfID    = 52
)

func (s socket) endpoint(addr, port int) netip.AddrPort {
	a := netip.AddrFrom4([4]byte(s[addr:]))
	if s[0] == unix.AF_INET6 {
		a = netip.AddrFrom16([16]byte(s[addr:])).Unmap()
	}
	return netip.AddrPortFrom(a, binary.BigEndian.Uint16(s[port:]))
}

// request sends a struct inet_diag_req_v2 for the open TCP connections that are like s.
func (s socket) request(command, flags int) ([][]byte, error) {
	const open = 1<<unix.BPF_TCP_ESTABLISHED | 1<<unix.BPF_TCP_SYN_RECV
	head := binary.NativeEndian.AppendUint32([]byte{s[0], unix.IPPROTO_TCP, 0, 0}, open)
	r := nl.NewNetlinkRequest(command, flags)
	r.AddRawData(append(head, s[localPort:endOfID]...))
	return r.Execute(unix.NETLINK_SOCK_DIAG, 0)
}

// destroySockets resets the selected TCP connections of this machine that have a local port, or any if it is 0.
// It returns how many it has found and could not reset.
func destroySockets(port uint16, selects func(local, remote netip.AddrPort) bool) (left int, failure error) {
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} { // a server that listens on [::] has IPv4 clients, too
		pattern := make(socket, endOfID)
		pattern[0] = family
		binary.BigEndian.PutUint16(pattern[localPort:], port)
		found, err := pattern.request(unix.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
		failure = cmp.Or(failure, err)
		for _, message := range found {
			s := socket(message)
			if !selects(s.endpoint(localAddr, localPort), s.endpoint(remoteAddr, remotePort)) {
				continue
			}
			if !errors.Is(err, unix.EOPNOTSUPP) { // otherwise the others are only counted
				_, err = s.request(unix.SOCK_DESTROY, unix.NLM_F_ACK)
			}
			if err != nil && !errors.Is(err, unix.ENOENT) { // ENOENT: it has ended meanwhile
				left++
				failure = err
			}
		}
	}
	return left, failure
}
