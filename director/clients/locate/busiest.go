package locate

import (
	"cmp"
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	maxListed = 20

	// maxCounted bounds the memory. The entries come in the order of a hash, so a busy client is among the first ones.
	maxCounted = 50_000
)

// Server is a search for the clients of one machine.
type Server struct {
	Reals    []netip.AddrPort                   // port 0: all ports
	Services map[table.ServiceKey]table.Service // for the netmasks of persistence
}

// Busiest reads the entries once, and returns the clients with the most connections.
func (s Server) Busiest(entries conns.Entries) (out status.Clients) {
	wanted := map[netip.AddrPort]bool{}
	for _, real := range s.Reals {
		wanted[real] = true
	}
	counts := clientCounts{}
	for e, err := range entries {
		if err != nil {
			noteEnd(&out.Search, err)
			break
		}
		out.Read++
		onServer := wanted[e.Real] || wanted[netip.AddrPortFrom(e.Real.Addr(), 0)]
		switch {
		case !onServer:
		case e.State == "SYN_RECV":
			out.Handshakes++
		case !counts.add(s.usage(e)):
			out.Uncounted++
		}
	}
	out.Busiest, out.Others = counts.busiest()
	return out
}

// usage is what one client has on a real server.
type usage struct {
	client                netip.Prefix
	connections, sessions int
}

// usage returns what an entry counts as.
func (s Server) usage(e conns.Entry) usage {
	client := e.Client.Addr()
	own := netip.PrefixFrom(client, client.BitLen())
	switch {
	case isSession(e):
		return usage{client: cmp.Or(s.network(e), own), sessions: 1}
	case e.IsTemplate():
	case e.State == "ESTABLISHED", e.Protocol == table.UDP:
		return usage{client: own, connections: 1}
	}
	return usage{}
}

// isSession reports whether an entry is a template whose client has not moved. A data connection that FTP has only
// announced has no client port either.
func isSession(e conns.Entry) bool {
	return e.IsTemplate() && e.Virtual.Port() != conns.InvalidPort && e.State != "LISTEN"
}

// network returns the clients that share a template, or the zero value if its virtual service is unknown.
func (s Server) network(e conns.Entry) netip.Prefix {
	keys := []table.ServiceKey{
		table.ByAddr(e.Protocol, e.Virtual),
		table.ByAddr(e.Protocol, netip.AddrPortFrom(e.Virtual.Addr(), ftpPort)), // its templates have port 0
	}
	if e.Protocol == 0 {
		keys = []table.ServiceKey{markOf(e)}
	}
	for _, key := range keys {
		if service, ok := s.Services[key]; ok {
			return netip.PrefixFrom(e.Client.Addr(), int(service.PrefixLen))
		}
	}
	return netip.Prefix{}
}

// markOf returns the virtual service of a template that has a firewall mark in place of the address.
func markOf(e conns.Entry) table.ServiceKey {
	return table.ByMark(table.FamilyOf(e.Virtual.Addr()), binary.BigEndian.Uint32(e.Virtual.Addr().AsSlice()))
}

type clientCounts map[netip.Prefix]usage

// add returns false if there is no room for another client.
func (c clientCounts) add(u usage) bool {
	if u == (usage{}) {
		return true
	}
	old, known := c[u.client]
	if !known && len(c) == maxCounted {
		return false
	}
	c[u.client] = usage{u.client, old.connections + u.connections, old.sessions + u.sessions}
	return true
}

func (c clientCounts) busiest() (list []status.ServerClient, others int) {
	all := slices.SortedFunc(maps.Values(c), func(a, b usage) int {
		return cmp.Or(b.connections-a.connections, b.sessions-a.sessions, a.client.Compare(b.client))
	})
	list = []status.ServerClient{}
	for _, u := range all[:min(len(all), maxListed)] {
		name := u.client.String()
		if u.client.IsSingleIP() {
			name = u.client.Addr().String()
		}
		list = append(list, status.ServerClient{Client: name, Connections: u.connections, Sessions: u.sessions})
	}
	return list, len(all) - len(list)
}
