package explain

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// clientsOfServer lists the busiest clients of a real server. The rest of the answer doesn't depend on them.
func (s *explainer) clientsOfServer(places []place) {
	if s.listClients == nil || s.isShadow() {
		return
	}
	reals := s.addressesInUse(places)
	if len(reals) == 0 { // a search can take seconds
		s.clients = &status.Clients{Busiest: []status.ServerClient{}}
		return
	}
	found, err := s.listClients(reals)
	if err != nil {
		s.say("At %s the clients of %s can't be listed: %s.", s.clock(s.now), s.about, open(err.Error()))
		return
	}
	s.clients = &found
	var lines []string
	for _, c := range found.Busiest {
		lines = append(lines, clientLine(c))
	}
	if found.Others > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", found.Others))
	}
	count := table.Count(len(found.Busiest)+found.Others, "client")
	if found.Incomplete != "" || found.Uncounted > 0 {
		count = "at least " + count + "; the list is incomplete"
	}
	s.quote(lines, "At %s %s has %s.", s.clock(s.now), s.about, count)
	if found.Handshakes > 0 {
		s.say("It also has %s; their sources may be forged.", table.Count(found.Handshakes, "unfinished handshake"))
	}
	s.limitsOfSearch(found.Search)
}

func clientLine(c status.ServerClient) string {
	var parts []string
	if c.Connections > 0 {
		parts = append(parts, table.Count(c.Connections, "connection"))
	}
	if c.Sessions > 0 {
		parts = append(parts, table.Count(c.Sessions, "sticky session"))
	}
	return c.Client + ": " + strings.Join(parts, ", ")
}

// addressesInUse returns the addresses of the places for which the kernel counts entries. FTP uses more ports than the
// one in the file, so an address gets port 0, unless it belongs to other real servers, too.
func (s *explainer) addressesInUse(places []place) (reals []netip.AddrPort) {
	asked := map[place]bool{}
	for _, p := range places {
		asked[p] = true
	}
	shared := map[netip.Addr]bool{}
	for _, v := range s.status.Virtuals {
		for i := range v.Reals {
			r := &v.Reals[i]
			switch addr, _, _ := config.ParseReal(r.Address); {
			case !asked[place{v.Name, r.Address}]:
				shared[addr.Addr()] = true
			case r.Active+r.Inactive+r.Sessions > 0:
				reals = append(reals, addr)
			}
		}
	}
	for i, real := range reals {
		if !shared[real.Addr()] {
			reals[i] = netip.AddrPortFrom(real.Addr(), 0)
		}
	}
	slices.SortFunc(reals, netip.AddrPort.Compare)
	return slices.Compact(reals)
}
