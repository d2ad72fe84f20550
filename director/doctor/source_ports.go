package doctor

import (
	"net/netip"

	"github.com/ipvsd/ipvsd/director/status"
)

const sourcePortsCheck = "source-ports"

// exhaustedPorts repeats for which real servers the running director has found the source ports to run out.
func exhaustedPorts(f *Facts) (out []Finding) {
	for _, server := range f.exhausted {
		out = append(out, Finding{
			Object: server.String(),
			Reason: "snat runs out of source ports for this real server, so the kernel drops new connections to it",
			Fix:    "add real servers, or list this one again with another port or address",
		})
	}
	return out
}

// Exhausted returns Request.Exhausted from a running director's status.
func Exhausted(s *status.Status) (servers []netip.AddrPort) {
	for _, p := range s.Problems {
		server, err := netip.ParseAddrPort(p.About)
		if err == nil && p.Kind == sourcePortsCheck && p.Director == s.Director() {
			servers = append(servers, server)
		}
	}
	return servers
}
