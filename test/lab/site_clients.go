package lab

import (
	"net/netip"
	"time"
)

// The shares of a Site, in percent of its connections. They are assumed.
const (
	unfinishedShare = 3   // only a SYN arrives
	keptShare       = 30  // they stay open for 1 to 15 s after the first answer
	streamShare     = 0.5 // they stay open for 20 to 60 s
	strayShare      = 1.3 // so many more ACKs belong to no connection

	// How connections end. The others end with a FIN, half of them from each side.
	clientResetShare = 10
	serverResetShare = 5
	vanishedShare    = 1
)

// The times of a Site's clients.
const (
	SitePatience  = 3 * time.Second  // a request fails after this time
	SiteThinkTime = 10 * time.Second // between two requests on one connection

	repeatTime = time.Second // until a SYN or a request is sent again
)

// siteConnection has the state of both ends. The client forgets it when it expects no further packet.
type siteConnection struct {
	client  netip.AddrPort
	reached *siteServer // by the latest SYN
	owner   *siteServer // has a socket for it

	accepted    bool // by a server
	established bool
	closing     bool          // the client has sent its FIN
	ends        time.Duration // like Site.now; set by the first answer
	request     *siteRequest  // nil while the connection is idle
}

type siteRequest struct {
	began    time.Duration // like Site.now
	first    bool
	repeated bool
}

// addClients sends the first packets of one tick.
func (s *Site) addClients() {
	for range s.arrivals(float64(s.rate)) {
		if s.percent() < unfinishedShare {
			s.clientSends(s.nextClient(), SYN)
			continue
		}
		c := &siteConnection{client: s.nextClient()}
		s.connections[c.client] = c
		s.report.Connections++
		s.beginRequest(c)
	}
	for range s.arrivals(float64(s.rate) * strayShare / 100) {
		s.clientSends(s.nextClient(), ACK)
	}
}

// nextClient returns an address and a port that no earlier connection had.
func (s *Site) nextClient() netip.AddrPort {
	const addresses = 1 << 17
	s.clients++
	n := s.clients % addresses
	addr := SiteClients.Addr().As4()
	addr[1] += byte(n >> 16)
	addr[2], addr[3] = byte(n>>8), byte(n)
	return netip.AddrPortFrom(netip.AddrFrom4(addr), uint16(10_000+n%30_011+s.clients/addresses))
}

func (s *Site) clientSends(client netip.AddrPort, flags byte) {
	s.router.send(segment{from: client, to: s.config.VIP, flags: flags, seq: 1})
}

// beginRequest also opens the connection if that is needed.
func (s *Site) beginRequest(c *siteConnection) {
	r := &siteRequest{began: s.now, first: !c.established}
	c.request = r
	s.transmit(c)
	s.after(repeatTime, func() {
		if c.request != r {
			return
		}
		r.repeated = true
		s.transmit(c)
		s.after(SitePatience-repeatTime, func() {
			if c.request == r {
				s.forget(c)
			}
		})
	})
}

func (s *Site) transmit(c *siteConnection) {
	if c.established {
		s.clientSends(c.client, psh|ACK)
	} else {
		s.clientSends(c.client, SYN)
	}
}

// forget ends a connection on the client. A request that waits has failed.
func (s *Site) forget(c *siteConnection) {
	if r := c.request; r != nil {
		failure := SiteFailure{Began: s.began.Add(r.began), First: r.first, Open: c.accepted}
		if c.reached != nil {
			failure.Server = c.reached.name
		}
		s.report.Failed = append(s.report.Failed, failure)
	}
	c.request = nil
	delete(s.connections, c.client)
}

func (s *Site) clientReceives(client netip.AddrPort, flags byte) {
	switch c := s.connections[client]; {
	case c == nil:
	case flags&rst != 0:
		s.forget(c)
	case flags&SYN != 0:
		s.finishHandshake(c)
	case flags&psh != 0:
		s.receiveAnswer(c)
	case flags&FIN != 0:
		if c.closing {
			s.clientSends(client, ACK)
		} else {
			s.clientSends(client, FIN|ACK)
		}
		s.forget(c)
	}
}

// afterIfOpen calls act after a time, unless the connection has ended.
func (s *Site) afterIfOpen(c *siteConnection, d time.Duration, act func()) {
	s.after(d, func() {
		if s.connections[c.client] == c {
			act()
		}
	})
}

func (s *Site) finishHandshake(c *siteConnection) {
	roundTrip := s.between(10*time.Millisecond, 100*time.Millisecond)
	s.afterIfOpen(c, roundTrip, func() {
		c.established = true
		s.clientSends(c.client, ACK)
		s.transmit(c)
	})
}

func (s *Site) receiveAnswer(c *siteConnection) {
	r := c.request
	if r == nil { // the answer to a repeated request
		return
	}
	c.request = nil
	s.report.Answered++
	if r.repeated {
		s.report.Slow++
	}
	for range 3 { // a page has several segments
		s.clientSends(c.client, ACK)
	}
	if r.first {
		c.ends = s.now + s.lifetime()
	}
	if rest := c.ends - s.now; rest > SiteThinkTime {
		s.afterIfOpen(c, SiteThinkTime, func() { s.beginRequest(c) })
	} else {
		s.afterIfOpen(c, max(rest, 0), func() { s.end(c) })
	}
}

// lifetime returns how long a connection stays open after its first answer.
func (s *Site) lifetime() time.Duration {
	switch p := s.percent(); {
	case p < streamShare:
		return s.between(20*time.Second, time.Minute)
	case p < streamShare+keptShare:
		return s.between(time.Second, 15*time.Second)
	}
	return 0
}

// end ends an idle connection in one of the usual ways.
func (s *Site) end(c *siteConnection) {
	s.afterIfOpen(c, SitePatience, func() { s.forget(c) }) // a FIN may get no answer
	switch p := s.percent(); {
	case p < vanishedShare:
		s.forget(c)
	case p < vanishedShare+clientResetShare:
		s.clientSends(c.client, rst|ACK)
		s.forget(c)
	case p < vanishedShare+clientResetShare+serverResetShare:
		c.reached.close(c, rst|ACK)
	case s.percent() < 50:
		c.reached.close(c, FIN|ACK)
	default:
		c.closing = true
		s.clientSends(c.client, FIN|ACK)
	}
}
