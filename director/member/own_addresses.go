package member

import (
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// ServerAddresses is like host.ServerAddresses, but reads the kernel only on a machine with VRFs, where routes decide.
func (m *Member) ServerAddresses() (map[netip.Addr]bool, error) {
	kernel := m.Interfaces()
	inVRF := func(l vip.Link) bool { return l.VRF != host.VRF{} }
	if kernel.Links == nil || slices.ContainsFunc(kernel.Links, inVRF) {
		return host.ServerAddresses()
	}
	own := make(map[netip.Addr]bool, len(kernel.Held))
	for _, h := range kernel.Held {
		own[h.Addr.Addr()] = true
	}
	return own, nil
}
