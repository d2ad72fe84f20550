package scorecard

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/lab"
)

// To a client, a server answers with one byte. A new connection is the first request, and a byte from the client the next.
const (
	goodAnswer  = '2'
	errorAnswer = '5'
	nextRequest = 'G'
)

// server is a real server with its program.
type server struct {
	run  *run
	host *lab.Host
	addr netip.Addr

	listeners   map[int]*socket // by port
	datagrams   *socket         // with the option udp
	connections []*connection
	silent      bool      // the machine drops all packets
	readyAt     time.Time // until then, the program answers 503
	takenOut    bool      // the operator wants no clients on it
	weighted    bool      // as last read from the director's kernel
	hasFailed   bool      // at some time of the story
	checkedAt   time.Time
	lost        int // requests that the program had accepted when it was killed
}

// connection is the server's end of a client's connection.
type connection struct {
	*socket
	client     netip.Addr
	unanswered bool
}

func (s *server) starting() bool { return s.run.sockets.now.Before(s.readyAt) }

func (s *server) killed() bool { return s.listeners[port].closed() }

func (s *server) sick() bool { return s.killed() || s.silent || s.starting() }

func (s *server) newSocket(kind int) (fd int) {
	must(s.run.t, s.host.Do(func() (err error) {
		fd, err = newSocket(kind)
		return err
	}))
	return fd
}

func (s *server) listen(number int) *socket {
	fd := s.newSocket(unix.SOCK_STREAM)
	must(s.run.t, errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1),
		unix.Bind(fd, &unix.SockaddrInet4{Port: number}),
		unix.Listen(fd, 511),
	))
	listener := s.run.sockets.add(fd)
	listener.readable = func() { s.accept(number) }
	return listener
}

func (s *server) start() {
	s.listeners = map[int]*socket{}
	for _, number := range s.run.setup.ports() {
		s.listeners[number] = s.listen(number)
	}
	s.tellSite()
	if s.run.setup.has(udp) {
		s.datagrams = s.run.sockets.add(s.newSocket(unix.SOCK_DGRAM))
		must(s.run.t, unix.Bind(s.datagrams.fd, &unix.SockaddrInet4{Addr: s.run.setup.vip().As4(), Port: port}))
		s.datagrams.readable = s.answerDatagrams
	}
}

func (s *server) answerDatagrams() {
	for {
		_, from, err := unix.Recvfrom(s.datagrams.fd, make([]byte, 1), 0)
		if err != nil {
			return
		}
		_ = unix.Sendto(s.datagrams.fd, []byte{goodAnswer}, 0, from) // the client counts the request that gets no answer
	}
}

func (s *server) kill() {
	for number, listener := range s.listeners {
		s.accept(number) // the kernel has accepted these for the program
		listener.close()
	}
	s.tellSite()
	s.hasFailed = true
	if s.datagrams != nil {
		s.datagrams.close()
	}
	for _, c := range s.connections {
		if c.unanswered && !c.closed() {
			s.lost++
		}
		c.close()
	}
}

// deploy restarts the program with a release that answers 503 at first.
func (s *server) deploy(startup time.Duration) {
	s.kill()
	s.start()
	s.readyAt = time.Now().Add(startup)
}

func (s *server) setSilent(silent bool) {
	s.silent = silent
	s.tellSite()
	var percent float64
	if silent {
		percent, s.hasFailed = 100, true
	}
	s.host.LossIn(percent)
	s.host.LossOut(percent)
}

func (s *server) accept(number int) {
	s.connections = slices.DeleteFunc(s.connections, (*connection).closed)
	for {
		fd, peer, err := unix.Accept4(s.listeners[number].fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		if err != nil {
			return
		}
		from := peer.(*unix.SockaddrInet4)
		c := &connection{socket: s.run.sockets.add(fd), client: netip.AddrFrom4(from.Addr)}
		s.connections = append(s.connections, c)
		isCheck := c.client == directorAddr && from.Port > lastClientPort
		switch {
		case !isCheck:
			s.beginPage(c)
		case number == port:
			s.serveCheck(c)
		default:
			c.close() // the check of another port only connects
		}
	}
}

func (s *server) serveCheck(c *connection) {
	s.checkedAt = time.Now()
	if !s.run.setup.has(httpChecks) {
		c.close()
		return
	}
	c.readable = func() {
		status := "200 OK"
		if s.starting() {
			status = "503 Service Unavailable"
		}
		c.read()
		c.write(fmt.Appendf(nil, "HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", status)...)
		c.close()
	}
}

func (s *server) beginPage(c *connection) {
	c.unanswered = true
	c.readable = nil
	s.run.sockets.after(s.run.page(s.run.random), c.socket, func() { s.answer(c) })
}

func (s *server) answer(c *connection) {
	c.unanswered = false
	if s.starting() {
		c.write(errorAnswer)
	} else {
		c.write(goodAnswer)
		s.run.users.answered(c.client, s)
	}
	switch traffic := s.run.setup.traffic; {
	case traffic.keepAlive:
		c.readable = func() { s.readRequest(c) }
	case traffic.hold > 0:
		s.run.sockets.after(traffic.hold, c.socket, c.close)
	default:
		c.close()
	}
}

func (s *server) readRequest(c *connection) {
	if c.read() == nextRequest {
		s.beginPage(c)
	} else {
		c.close()
	}
}
