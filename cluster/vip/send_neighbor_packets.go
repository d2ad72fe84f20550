package vip

import (
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// ethARP and ethIPv6 are EtherTypes in network byte order.
const (
	ethARP  = unix.ETH_P_ARP<<8&0xff00 | unix.ETH_P_ARP>>8
	ethIPv6 = unix.ETH_P_IPV6<<8&0xff00 | unix.ETH_P_IPV6>>8
)

// packetSender sends announcements through a packet socket. The kernel adds the
// link-layer header, so VLANs and bonds need no special code. The socket stays
// open, because closing it blocks until no CPU can be using it any more. That
// takes milliseconds, too long during a failover.
type packetSender struct {
	fd   int
	open bool
}

var (
	broadcast     = [8]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	allNodesGroup = [8]byte{0x33, 0x33, 0, 0, 0, 1} // of ff02::1 (RFC 2464 section 7)
)

// Announce sends gratuitous ARP, with addr as both sender and target, or an unsolicited
// neighbor advertisement. Some machines update their cache only for the request form
// of ARP, some only for the reply form, so both are sent. The target's hardware address
// is zero in a request (RFC 5227 section 3) and this machine's in a reply.
func (w *packetSender) Announce(l Link, addr netip.Addr) error {
	if addr.Is6() {
		return w.send(l, ethIPv6, allNodesGroup, unsolicitedNA(l.MAC, addr, forwards(l.Name)))
	}
	err := w.send(l, ethARP, broadcast, arp(arpRequest, l.MAC, addr, [6]byte{}, addr))
	if err != nil {
		return err
	}
	if l.albPorts != "" {
		return nil // the bond would put the MAC address of one port into the reply
	}
	return w.send(l, ethARP, broadcast, arp(arpReply, l.MAC, addr, l.MAC, addr))
}

// query asks all neighbors for addr.
func (w *packetSender) query(l Link, addr, from netip.Addr) error {
	to := broadcast
	if addr.Is6() {
		group := solicitedNode(addr)
		to = [8]byte{0x33, 0x33} // RFC 2464 section 7
		copy(to[2:], group[12:])
	}
	return w.queryAt(l, addr, from, to)
}

// queryAt sends the query for addr to a link-layer address.
func (w *packetSender) queryAt(l Link, addr, from netip.Addr, to [8]byte) error {
	if addr.Is6() {
		return ignoreFullBuffer(w.send(l, ethIPv6, to, solicitation(from, l.MAC, addr)))
	}
	if !from.IsValid() {
		from = netip.IPv4Unspecified() // so that it changes no neighbor cache (RFC 5227 section 2.1.1)
	}
	return ignoreFullBuffer(w.send(l, ethARP, to, arp(arpRequest, l.MAC, from, [6]byte{}, addr)))
}

func linkAddress(mac [6]byte) (to [8]byte) {
	copy(to[:], mac[:])
	return to
}

// ignoreFullBuffer lets a frame that doesn't fit into the buffer count as lost on the network.
func ignoreFullBuffer(err error) error {
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.ENOBUFS) {
		return nil
	}
	return err
}

// sendBuffer has room for the announcements of some thousand VIPs, which count until they have left the interface.
const sendBuffer = 4 << 20

func (w *packetSender) send(l Link, etherType uint16, to [8]byte, payload []byte) error {
	if !w.open {
		var err error
		if w.fd, err = packetSocket(); err != nil {
			return err
		}
		_ = unix.SetsockoptInt(w.fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, sendBuffer) // the default is enough for 100 VIPs
		w.open = true
	}
	return unix.Sendto(w.fd, payload, unix.MSG_DONTWAIT, &unix.SockaddrLinklayer{Protocol: etherType, Ifindex: l.Index, Halen: 6, Addr: to})
}

// packetSocket opens a packet socket that receives nothing until it is bound
// (protocol 0).
func packetSocket() (int, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if errors.Is(err, unix.EPERM) {
		err = fmt.Errorf("%w: needs root or CAP_NET_RAW", err)
	}
	if err != nil {
		return -1, fmt.Errorf("open a packet socket: %w", err)
	}
	return fd, nil
}

// Close closes the socket.
func (w *packetSender) Close() {
	if w.open {
		unix.Close(w.fd)
		w.open = false
	}
}

// forwards reports whether the kernel forwards IPv6 packets that arrive on an
// interface.
func forwards(name string) bool {
	v, err := host.Sysctl("net/ipv6/conf/" + name + "/forwarding").Get(host.ProcSys)
	return err == nil && v != "0"
}
