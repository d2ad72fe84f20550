package records

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// Filter selects connections and finds their services.
type Filter struct {
	HalfOpen bool // selects only the handshakes of this director
	VIPs     []netip.Addr
	Others   []netip.Addr // are not selected even if they fit a firewall mark

	targets map[netip.Addr][]target // by the address of the real server
}

// Service is a virtual service with its real servers.
type Service struct {
	Key   table.ServiceKey
	Reals []table.Real

	Persistence uint32 // in seconds; 0: none
}

// ServicesOf returns the virtual services of a table in their order.
func ServicesOf(state table.State) (services []Service) {
	for _, key := range slices.SortedFunc(maps.Keys(state), table.ServiceKey.Compare) {
		e := state[key]
		services = append(services, Service{key, slices.Collect(maps.Values(e.Reals)), e.Service.Timeout})
	}
	return services
}

// target is a real server in one virtual service.
type target struct {
	proto       table.Protocol
	virtual     netip.AddrPort
	mark        uint32
	persistence uint32
	real        table.Real
}

// NewFilter returns a filter for the connections to vips. It also selects all
// connections of services with a firewall mark, because these have no address.
func NewFilter(services []Service, vips []netip.Addr) *Filter {
	p := &Filter{VIPs: vips, targets: make(map[netip.Addr][]target)}
	for _, s := range services {
		for _, r := range s.Reals {
			a := r.Addr.Addr()
			p.targets[a] = append(p.targets[a], target{s.Key.Protocol, s.Key.Addr, s.Key.FWMark, s.Persistence, r})
		}
	}
	return p
}

// wants reports whether a connection is selected, and returns its service and real
// server. Connections to the addresses of another group are not selected; the director
// that holds that group sends them.
//
// The kernel's list doesn't show firewall marks. A connection that fits several gets the first.
func (p *Filter) wants(c Conn) (best target, ok bool) {
	bestFit := none
	for _, t := range p.targets[c.Real.Addr()] {
		if fit := t.fit(c); fit > bestFit {
			best, bestFit = t, fit
		}
	}
	vip := c.Virtual.Addr()
	return best, bestFit != none && (slices.Contains(p.VIPs, vip) || best.mark != 0 && !slices.Contains(p.Others, vip))
}

// Append appends an entry in the format of the sync daemons, if it is selected.
func (p *Filter) Append(b []byte, e conns.Entry) []byte {
	c, ok := ConnOf(e)
	if !ok || p.HalfOpen && (e.Synced || !c.HalfOpen()) {
		return b
	}
	if to, ok := p.wants(c); ok {
		return c.append(b, to)
	}
	return b
}

// Selects reports whether a connection is for the addresses, and for a real server of the services.
func (p *Filter) Selects(c Conn) bool {
	_, ok := p.wants(c)
	return ok
}

// Knows reports whether a real server has an address.
func (p *Filter) Knows(a netip.Addr) bool { return p.targets[a] != nil }

// HiddenPorts returns the real servers with an address whose port no packet shows: those of marks without nat.
func (p *Filter) HiddenPorts(a netip.Addr) (reals []netip.AddrPort) {
	for _, t := range p.targets[a] {
		if t.mark != 0 && t.real.Forward != table.NAT {
			reals = append(reals, t.real.Addr)
		}
	}
	return reals
}

// How well a connection fits a target, from worst to best.
const (
	none         = iota
	otherPort    // the receiver finds no real server for it, but forwards it
	markAllPorts // real servers with port 0 keep the port of each packet
	allPorts
	markAndPort
	exact
)

const ftpPort = 21

// fit follows ip_vs_sched_persist and ip_vs_service_find in the kernel.
func (t target) fit(c Conn) int {
	samePort, anyPort := t.real.Addr.Port() == c.Real.Port(), t.real.Addr.Port() == 0
	keptPort := !c.Template && c.Real.Port() == c.Virtual.Port()
	if t.mark == 0 {
		switch port := t.virtual.Port(); {
		case c.Protocol != t.proto || c.Virtual.Addr() != t.virtual.Addr():
		case port == c.Virtual.Port() && samePort:
			return exact
		case port == 0 && keptPort:
			return allPorts
		// The data connections of FTP. No receiver can use its templates, which have port 0.
		case port == ftpPort && t.persistence > 0 && keptPort && t.real.Forward != table.Tun:
			return otherPort
		}
		return none
	}
	switch {
	case c.Template: // it has the mark in the place of the address
		if key, ok := c.MarkedService(); ok && key.FWMark == t.mark {
			return exact
		}
	case samePort:
		return markAndPort
	case anyPort && keptPort:
		return markAllPorts
	case t.persistence > 0 && keptPort: // with persistence, the kernel ignores the real server's port
		return otherPort
	}
	return none
}
