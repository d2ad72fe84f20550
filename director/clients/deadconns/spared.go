package deadconns

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/table"
)

// The kernel's list of connections names no virtual service, and the director doesn't know which packets get a firewall
// mark without an address. So a connection of a real server can fit several virtual services. This file decides which
// ones a cut spares.

// Member is a real server that stays in a virtual service.
type Member struct {
	Name      string // of the virtual service
	Service   table.Service
	Marked    []config.Ports // of the virtual service
	Real      table.Real
	CheckPort uint16
}

// claims has the connections that fit a cut. Each has the name of the virtual service for which it is spared, or "".
type claims map[endpoints]string

// claims decides which listed connections are spared: those that may belong to a service in which the real server stays.
// A cut in an exclusive service spares only those that surely do.
func (p *progress) claims(members []Member) claims {
	result := claims{}
	for _, c := range p.listed {
		result[endpointsOf(c)] = ""
	}
	members = slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Real.Addr.Addr() != p.Real.Addr.Addr() })
	allFound := sync.OnceValue(func() bool { return p.countElsewhere(members) >= p.active })
	for _, m := range members {
		if p.Exclusive && p.Marked == nil && mayCover(p.Service, p.Real, p.CheckPort, m.Service.ServiceKey) && !allFound() {
			continue // some of the former writer's connections may go to the address and port of m
		}
		service := records.Service{Key: m.Service.ServiceKey, Reals: []table.Real{m.Real}, Persistence: m.Service.Timeout}
		fits := records.NewFilter([]records.Service{service}, []netip.Addr{m.Service.Addr.Addr()})
		for _, c := range p.listed {
			mayBelong := fits.Selects(c) && mayArriveAt(m.Marked, c.Protocol, c.Virtual)
			if mayBelong && (!p.Exclusive || m.names(c.Virtual)) {
				result[endpointsOf(c)] = m.Name
			}
		}
	}
	return result
}

// unclaimed returns the listed connections that are not spared.
func (p *progress) unclaimed(members []Member) []records.Conn {
	claims := p.claims(members)
	return slices.DeleteFunc(slices.Clone(p.listed), func(c records.Conn) bool { return claims[endpointsOf(c)] != "" })
}

// countElsewhere counts the listed connections that don't go to the address and port of a member's service.
func (p *progress) countElsewhere(members []Member) (elsewhere uint32) {
	for _, c := range p.listed {
		if !slices.ContainsFunc(members, func(m Member) bool { return m.names(c.Virtual) }) {
			elsewhere++
		}
	}
	return elsewhere
}

// claimOnAddress returns the virtual service for which the local sockets at the cut's own address and port are spared, or "".
func (p *progress) claimOnAddress(members []Member, own map[netip.Addr]bool) string {
	if p.Exclusive {
		return ""
	}
	for _, m := range members {
		key := m.Service.ServiceKey
		if IsLocal(key, m.Real, own) && m.Marked == nil && mayCover(key, m.Real, m.CheckPort, p.Service) {
			return m.Name
		}
	}
	return ""
}

// mayCover reports whether a firewall mark may take some clients of another service's address and port, for example by
// their source. The sign of that is a real server of the mark that has this port, or is checked on it.
func mayCover(mark table.ServiceKey, r table.Real, checkPort uint16, other table.ServiceKey) bool {
	port := other.Addr.Port()
	usesPort := port == r.Addr.Port() || port == checkPort
	return mark.FWMark != 0 && mark.Family == other.Family && port != 0 && usesPort
}

// sparedNote describes spared connections, from the name of a virtual service for each.
func sparedNote(names []string) string {
	if len(names) == 0 {
		return ""
	}
	count := table.Count(len(names), "connection")
	slices.Sort(names)
	return fmt.Sprintf("left open: %s on this machine that may belong to %s", count, strings.Join(slices.Compact(names), " or "))
}
