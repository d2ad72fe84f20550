package scorecard

import (
	"net/netip"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// A request that took a repeated SYN is slow, although the steps of a run can make that second look a little shorter.
	slowAnswer = 990 * time.Millisecond

	patience     = 5 * time.Second  // a client gives up after this time
	longPatience = 20 * time.Second // with the option retry; its SYNs come after 1, 3, 7 and 15 s

	// With the option udp, requests take so many ports in turn. A sender must give up before its port has the next one.
	senders     = 30
	udpPatience = time.Second
)

// clients send the requests and count the outcomes. Their methods run on a thread of the clients' host.
type clients struct {
	run     *run
	sources []netip.Addr // new connections take these in turn; none: the kernel chooses
	opened  int
	idle    []*socket // keep-alive connections that are ready for a request

	waiting, served, failed, slow int
	broken                        int // on a busy farm: failed requests on open connections, which failed leaves out
}

func (c *clients) request() {
	s, patience := c.reuse(), patience
	if c.run.setup.has(udp) {
		s, patience = c.send(), udpPatience
	} else if s == nil {
		s = c.connect()
	}
	if c.run.setup.has(retry) {
		patience = longPatience
	}
	began := c.run.sockets.now
	c.waiting++
	s.readable = func() { c.finish(s, began, s.read()) }
	c.run.sockets.after(patience, s, func() { c.finish(s, began, 0) })
}

// reuse sends a request on an idle connection. It returns nil if there is none.
func (c *clients) reuse() *socket {
	for len(c.idle) > 0 {
		s := c.idle[0]
		c.idle = c.idle[1:]
		if !s.closed() {
			s.write(nextRequest)
			return s
		}
	}
	return nil
}

func (c *clients) connect() *socket {
	fd, err := newSocket(unix.SOCK_STREAM)
	must(c.run.t, err)
	if len(c.sources) > 0 {
		source := c.sources[c.opened%len(c.sources)]
		must(c.run.t, unix.Bind(fd, &unix.SockaddrInet4{Addr: source.As4()}))
	}
	ports := c.run.setup.ports()
	c.opened++
	// After an error, the socket is readable and has no answer.
	_ = unix.Connect(fd, &unix.SockaddrInet4{Addr: c.run.setup.vip().As4(), Port: ports[c.opened%len(ports)]})
	return c.run.sockets.add(fd)
}

// send sends a datagram from the port of the next sender.
func (c *clients) send() *socket {
	fd, err := newSocket(unix.SOCK_DGRAM)
	must(c.run.t, err)
	must(c.run.t, unix.Bind(fd, &unix.SockaddrInet4{Port: 9000 + c.opened%senders}))
	must(c.run.t, unix.Connect(fd, &unix.SockaddrInet4{Addr: c.run.setup.vip().As4(), Port: port}))
	c.opened++
	s := c.run.sockets.add(fd)
	s.write(nextRequest)
	return s
}

func (c *clients) finish(s *socket, began time.Time, answer byte) {
	c.waiting--
	if answer != goodAnswer {
		c.failed++
		s.close()
		return
	}
	c.served++
	if c.run.sockets.now.Sub(began) > slowAnswer {
		c.slow++
	}
	switch traffic := c.run.setup.traffic; {
	case traffic.keepAlive && c.run.random.IntN(10) > 0:
		s.readable = s.close // like a browser, the client notices that the server has closed an idle connection
		c.run.sockets.after(time.Second, s, func() { c.idle = append(c.idle, s) })
	case traffic.hold > 0:
		s.readable = nil
		c.run.sockets.after(traffic.hold, s, s.close)
	default:
		s.close()
	}
}
