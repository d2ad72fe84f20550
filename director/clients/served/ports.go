package served

import (
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// Service is a virtual service whose clients come to this director.
type Service struct {
	Key     table.ServiceKey
	Shared  bool // other directors serve it at the same time, and synchronize their connections to this one
	Answers bool // for UDP: its protocol is known to answer each request

	ports    []config.Ports   // nil for a firewall mark without an address
	tcp      []netip.AddrPort // the single TCP ports
	moreTCP  bool             // TCP clients may arrive at others, too
	protocol table.Protocol   // 0: several, or unknown
	udp      netip.AddrPort   // its UDP port, unless the counters mix it with other ports
}

// ServiceOf returns a Service that is neither Shared nor Answers.
func ServiceOf(v *config.Virtual) Service {
	s := Service{Key: v.Service.ServiceKey, ports: v.Ports(), protocol: v.Protocol(), moreTCP: v.HandMarked()}
	for _, p := range s.ports {
		isSingle := p.First == p.Last && p.First != 0
		if p.Protocol == table.TCP && isSingle {
			s.tcp = append(s.tcp, netip.AddrPortFrom(p.Addr, p.First))
		}
		s.moreTCP = s.moreTCP || p.Protocol == table.TCP && !isSingle
	}
	if v.HasProtocol(table.UDP) && (len(v.Marked) == 0 || v.OnlyPort() != 0) {
		s.udp = netip.AddrPortFrom(v.FirstVIP(), v.OnlyPort())
	}
	return s
}

// JudgesUDP reports whether the counters of nat can show that UDP clients get no answers.
func (s Service) JudgesUDP() bool { return s.udp.IsValid() && (s.protocol == table.UDP || s.Answers) }

// mayTake reports whether a TCP client of an address may be one of the service.
func (s Service) mayTake(to netip.AddrPort) bool {
	return s.ports == nil || slices.ContainsFunc(s.ports, func(p config.Ports) bool {
		allPorts := p.First == 0 && p.Addr == to.Addr()
		return p.Protocol == table.TCP && (allPorts || p.Has(to))
	})
}

// countsOnlyNamedTCP reports whether all that the counters show are connections to the single TCP ports.
func (s Service) countsOnlyNamedTCP() bool { return s.protocol == table.TCP && !s.moreTCP }
