package lab

import (
	"net/netip"
	"time"
)

// ServerState says how a real server treats the clients of a [Site].
type ServerState int

const (
	Serving  ServerState = iota
	Refusing             // its program was killed, so its kernel closes all connections and refuses new ones
	Silent               // its machine is dead or hangs
)

// siteServer stands in for the program and the TCP stack of a real server.
type siteServer struct {
	site  *Site
	name  string
	port  *sitePort
	state ServerState
}

func newSiteServer(s *Site, h *Host) *siteServer {
	h.t.Helper()
	ports := h.portsOf(nil)
	if len(ports) != 1 {
		h.t.Fatalf("lab: site: %s has %d interfaces, want 1", h.Name, len(ports))
	}
	return &siteServer{site: s, name: h.Name, port: h.openSitePort(ports[0].ifname, s.config.Gateway)}
}

func (s *siteServer) setState(state ServerState) {
	s.state = state
	if state != Refusing {
		return
	}
	for _, c := range s.site.connections {
		s.close(c, FIN|ACK)
	}
}

// close ends a connection with a FIN or a reset, if the server has it.
func (s *siteServer) close(c *siteConnection, flags byte) {
	if c.owner == s {
		c.owner = nil
		s.send(c.client, flags, 1)
	}
}

func (s *siteServer) handle(p segment) {
	if !SiteClients.Contains(p.from.Addr()) || p.flags&(SYN|psh|FIN) == 0 {
		return
	}
	c := s.site.connections[p.from]
	switch owned := c != nil && c.owner == s; {
	case p.flags&SYN != 0:
		s.accept(p.from, c)
	case p.flags&FIN != 0 && owned:
		s.close(c, FIN|ACK)
	case p.flags&FIN != 0:
		s.send(p.from, ACK, 1)
	case owned:
		s.beginPage(c)
	default:
		s.send(p.from, rst, 1)
	}
}

// accept answers a SYN. A handshake that never finishes has no connection.
func (s *siteServer) accept(client netip.AddrPort, c *siteConnection) {
	if c != nil {
		c.reached = s
	}
	if s.state != Serving {
		s.send(client, rst|ACK, 0)
		return
	}
	if c != nil {
		c.owner, c.accepted = s, true
		s.site.report.Accepted[s.name]++
	}
	s.send(client, SYN|ACK, 1)
}

func (s *siteServer) beginPage(c *siteConnection) {
	s.site.after(s.site.between(0, 300*time.Millisecond), func() {
		if c.owner == s {
			s.send(c.client, psh|ACK, 1)
		}
	})
}

func (s *siteServer) send(client netip.AddrPort, flags byte, seq uint32) {
	switch {
	case s.state == Silent:
	case s.site.config.Gateway.IsValid():
		own := netip.AddrPortFrom(s.port.addr, s.site.config.VIP.Port())
		s.port.send(segment{from: own, to: client, flags: flags, seq: seq})
	default:
		s.site.clientReceives(client, flags)
	}
}
