package transfer

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/internal/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// Filter selects connections and finds their services.
type Filter struct {
	halfOpen bool // selects only the handshakes of this director

	vips    []netip.Addr
	others  []netip.Addr            // are not selected even if they fit a firewall mark
	targets map[netip.Addr][]target // by the address of the real server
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
	p := &Filter{vips: vips, targets: make(map[netip.Addr][]target)}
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
func (p *Filter) wants(c conn) (best target, ok bool) {
	bestFit := none
	for _, t := range p.targets[c.real.Addr()] {
		if fit := t.fit(c); fit > bestFit {
			best, bestFit = t, fit
		}
	}
	vip := c.virtual.Addr()
	return best, bestFit != none && (slices.Contains(p.vips, vip) || best.mark != 0 && !slices.Contains(p.others, vip))
}

// appendRecord appends an entry in the format of the sync daemons, if it is selected.
func (p *Filter) appendRecord(b []byte, e conns.Entry) []byte {
	c, ok := connOf(e)
	if !ok || p.halfOpen && (e.Synced || !c.halfOpen()) {
		return b
	}
	if to, ok := p.wants(c); ok {
		return c.append(b, to)
	}
	return b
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
func (t target) fit(c conn) int {
	samePort, anyPort := t.real.Addr.Port() == c.real.Port(), t.real.Addr.Port() == 0
	keptPort := !c.template && c.real.Port() == c.virtual.Port()
	if t.mark == 0 {
		switch port := t.virtual.Port(); {
		case c.proto != t.proto || c.virtual.Addr() != t.virtual.Addr():
		case port == c.virtual.Port() && samePort:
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
	case c.template: // it has the mark in the place of the address
		if c.proto == 0 && binary.BigEndian.Uint32(c.virtual.Addr().AsSlice()) == t.mark {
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
