package watch

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// heldVIPs are the VIPs that this machine has.
type heldVIPs struct {
	interfaces map[netip.Addr]string
	unmanaged  bool // another program adds them
}

func readHeldVIPs(cfg *config.Config, list []status.Address) heldVIPs {
	vips := heldVIPs{interfaces: map[netip.Addr]string{}, unmanaged: bool(cfg.Director.LeaveAddresses)}
	if vips.unmanaged {
		marked, _ := member.MarkedAddresses(cfg) // the next round tries again
		maps.Copy(vips.interfaces, marked)
	}
	for _, a := range list {
		if isHere(a) {
			vips.interfaces[AddrOf(a)] = a.Interface
		}
	}
	return vips
}

// credible drops the answers that prove no conflict. The VIPs of another program may be in a network that answers for
// them itself, so only the answers of real servers count there.
func (h heldVIPs) credible(cfg *config.Config, answers []vip.Announcement) []vip.Announcement {
	servers := sync.OnceValue(func() []vip.Announcement { return serverNeighbors(cfg) })
	return slices.DeleteFunc(answers, func(a vip.Announcement) bool {
		return h.unmanaged && h.interfaces[a.Addr] != "" && !vip.FromServer(a, servers())
	})
}

// serverNeighbors returns the real servers in the kernel's neighbor table, which the health checks keep filled.
func serverNeighbors(cfg *config.Config) (servers []vip.Announcement) {
	isServer := map[netip.Addr]bool{}
	for i := range cfg.Virtuals {
		for _, r := range cfg.Virtuals[i].Reals {
			isServer[r.Addr.Addr()] = true
		}
	}
	links, _ := net.Interfaces() // after an error, the next round tries again
	names := map[int]string{}
	for _, l := range links {
		names[l.Index] = l.Name
	}
	entries, _ := host.Neighbors()
	for _, n := range entries {
		addr, _ := netip.AddrFromSlice(n.IP)
		if addr = addr.Unmap(); isServer[addr] && len(n.HardwareAddr) == 6 {
			servers = append(servers, vip.Announcement{Interface: names[n.LinkIndex], Addr: addr, MAC: [6]byte(n.HardwareAddr)})
		}
	}
	return servers
}
