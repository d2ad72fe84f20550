package packet

import (
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// Neighbor is a machine on one of this machine's Ethernet links.
type Neighbor struct {
	LinkIndex int
	MAC       [6]byte
}

// FindNeighbor looks for an address in the kernel's neighbor table.
func FindNeighbor(table []netlink.Neigh, addr netip.Addr) (n Neighbor, found bool) {
	for _, entry := range table {
		if len(entry.HardwareAddr) == len(n.MAC) && entry.IP.Equal(addr.AsSlice()) {
			return Neighbor{entry.LinkIndex, [6]byte(entry.HardwareAddr)}, true
		}
	}
	return Neighbor{}, false
}

// Send sends an IP packet to a neighbor whatever its destination is, as IPVS does with dr. The packet passes neither
// the routes nor the firewall. The socket must not be one for unix.ETH_P_ALL.
func (s Socket) Send(n Neighbor, ip []byte) error {
	version := uint16(unix.ETH_P_IP)
	if ip[0]>>4 == 6 {
		version = unix.ETH_P_IPV6
	}
	to := &unix.SockaddrLinklayer{Protocol: host.NetworkOrder(version), Ifindex: n.LinkIndex, Halen: uint8(len(n.MAC))}
	copy(to.Addr[:], n.MAC[:])
	return unix.Sendto(int(s), ip, 0, to)
}
