package resets

import (
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// servers has the addresses at which the TCP clients of each real server with nat may have arrived, because a reset
// doesn't show that. Under port 0 are the VIPs whose clients keep their port.
type servers map[netip.AddrPort][]netip.AddrPort

func serversOf(cfg *config.Config) servers {
	s := servers{}
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		if v.SNAT.Enabled { // the resets go to the director, and don't show the client
			continue
		}
		ports := tcpPorts(cfg, v)
		for _, r := range v.Reals {
			s.add(r.Real, ports, v.Service.Timeout > 0)
		}
		if v.Fallback != nil {
			s.add(*v.Fallback, ports, v.Service.Timeout > 0)
		}
	}
	return s
}

// tcpPorts returns where the clients of a virtual service arrive. Port 0 stands for any.
func tcpPorts(cfg *config.Config, v *config.Virtual) (list []netip.AddrPort) {
	for _, p := range v.Ports() {
		switch {
		case p.Protocol != table.TCP:
		case p.First == p.Last:
			list = append(list, netip.AddrPortFrom(p.Addr, p.First))
		default:
			list = append(list, anyPort(p.Addr))
		}
	}
	if !v.HandMarked() {
		return list
	}
	for _, g := range cfg.Groups {
		for _, vip := range g.VIPs {
			list = append(list, anyPort(vip))
		}
	}
	return list
}

func anyPort(addr netip.Addr) netip.AddrPort { return netip.AddrPortFrom(addr, 0) }

// add takes a real server. With persistence, the clients of a firewall mark and FTP's data connections keep their port.
func (s servers) add(r table.Real, ports []netip.AddrPort, persistent bool) {
	if r.Forward != table.NAT {
		return
	}
	for _, at := range ports {
		if at.Addr().Is4() != r.Addr.Addr().Is4() {
			continue
		}
		bothNamed := at.Port() != 0 && r.Addr.Port() != 0
		if bothNamed {
			s.link(r.Addr, at)
		}
		if !bothNamed || persistent {
			s.link(anyPort(r.Addr.Addr()), anyPort(at.Addr()))
		}
	}
}

func (s servers) link(real, virtual netip.AddrPort) {
	if !slices.Contains(s[real], virtual) {
		s[real] = append(s[real], virtual)
	}
}

// families returns the IP versions of the real servers.
func (s servers) families() (list []table.Family) {
	for real := range s {
		if family := table.FamilyOf(real.Addr()); !slices.Contains(list, family) {
			list = append(list, family)
		}
	}
	return list
}

// appendConns appends the connections that a reset may have ended.
func (s servers) appendConns(list []records.Conn, reset packet.Header) []records.Conn {
	c := records.Conn{Protocol: table.TCP, Client: reset.To, Real: reset.From}
	named := s[reset.From]
	for _, c.Virtual = range named {
		list = append(list, c)
	}
	for _, vip := range s[anyPort(reset.From.Addr())] {
		if c.Virtual = netip.AddrPortFrom(vip.Addr(), reset.From.Port()); !slices.Contains(named, c.Virtual) {
			list = append(list, c)
		}
	}
	return list
}
