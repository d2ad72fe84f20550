package passive

import (
	"errors"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// resets receives the packets with which real servers refuse connections. Only nat needs them, because there
// the kernel counts a refused connection as ended, like one that was served.
type resets struct {
	listen  func(protocol uint16, _ packet.Filter, buffer int) (packet.Socket, error)
	sockets map[uint16]packet.Socket // by protocol
}

const (
	maxResets   = 32 // read from a socket in one round; the kernel drops those that don't fit into its buffer
	resetBuffer = 16 << 10
)

// watch opens the sockets of the wanted IP versions, and closes the others.
func (r *resets) watch(ipv4, ipv6 bool) (errs error) {
	if r.sockets == nil {
		r.sockets = map[uint16]packet.Socket{}
	}
	for protocol, wanted := range map[uint16]bool{unix.ETH_P_IP: ipv4, unix.ETH_P_IPV6: ipv6} {
		switch socket, open := r.sockets[protocol]; {
		case open && !wanted:
			packet.Close(socket)
			delete(r.sockets, protocol)
		case wanted && !open:
			if socket, err := r.listen(protocol, resetFilter(protocol), resetBuffer); err != nil {
				errs = errors.Join(errs, err)
			} else {
				r.sockets[protocol] = socket
			}
		}
	}
	return errs
}

func (r *resets) close() { _ = r.watch(false, false) }

// receive returns the senders of the resets since its last call.
func (r *resets) receive() (from []netip.AddrPort) {
	for _, socket := range r.sockets {
		socket.Receive(maxResets, func(b []byte, _ *unix.SockaddrLinklayer) {
			if h, ok := packet.Parse(b); ok {
				from = append(from, h.From)
			}
		})
	}
	return from
}

// resetFilter accepts the answer to a SYN for a closed port: RST and ACK, with the sequence number 0 (RFC 9293, 3.10.7.1).
func resetFilter(version uint16) packet.Filter {
	return slices.Concat(
		packet.LoadTCPFlags(version), packet.Require(bpf.JumpEqual, packet.RST|packet.ACK),
		packet.Filter{packet.LoadSeq}, packet.Require(bpf.JumpEqual, 0),
		packet.Filter{packet.Accept},
	)
}
