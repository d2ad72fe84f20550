package deadconns

import (
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// VirtualOf is config.Config.VirtualOf for the running configuration. Any goroutine may call it.
type VirtualOf func(table.ServiceKey) *config.Virtual

// mayArriveAt reports whether a connection to an address may belong to a virtual service with these ports.
// Without ports, any may: the kernel's list shows no firewall marks.
func mayArriveAt(ports []config.Ports, protocol table.Protocol, to netip.AddrPort) bool {
	return len(ports) == 0 || slices.ContainsFunc(ports, func(p config.Ports) bool {
		anyPort := p.First == 0 || p.First == config.FTPPort // its data connections have other ports
		return p.Protocol == protocol && (p.Has(to) || anyPort && p.Addr == to.Addr())
	})
}

// names reports whether the file names an address and TCP port for the virtual service of a member.
func (m Member) names(to netip.AddrPort) bool {
	hasIt := func(p config.Ports) bool { return p.Protocol == table.TCP && p.Has(to) }
	return m.Service.Addr == to || slices.ContainsFunc(m.Marked, hasIt)
}
