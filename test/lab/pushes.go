package lab

import (
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// Pushed has both ends of a connection on which the server can send unasked, as under "tail -f".
type Pushed struct{ Server, Client net.Conn }

// Pushes is a set of such connections. They have no keepalives.
type Pushes struct {
	Conns    []Pushed
	accepted chan net.Conn
}

// ServePushes listens on a port of each server.
func ServePushes(port int, servers ...*Host) *Pushes {
	p := &Pushes{accepted: make(chan net.Conn, 1)}
	for _, h := range servers {
		l, err := h.Listen("tcp", fmt.Sprint(":", port))
		if err != nil {
			h.t.Fatalf("lab: %s: pushes: %v", h.Name, err)
		}
		h.t.Cleanup(func() { l.Close() })
		go p.accept(l)
	}
	return p
}

func (p *Pushes) accept(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		_ = c.(*net.TCPConn).SetKeepAlive(false)
		if _, err := c.Read(make([]byte, 1)); err != nil { // a health check
			c.Close()
			continue
		}
		p.accepted <- c
	}
}

// Open makes n connections from each client. All clients use the ports from firstPort on, so source NAT must change some.
func (p *Pushes) Open(to string, firstPort, n int, clients ...*Host) {
	for _, h := range clients {
		for port := firstPort; port < firstPort+n; port++ {
			if err := p.open(h, port, to); err != nil {
				h.t.Fatalf("lab: %s: pushes from port %d: %v", h.Name, port, err)
			}
		}
	}
}

func (p *Pushes) open(h *Host, port int, to string) error {
	const patience = 5 * time.Second
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: port}, KeepAlive: -1, Timeout: patience}
	var client net.Conn
	err := h.Do(func() (err error) {
		client, err = dialer.Dial("tcp", to)
		return err
	})
	if err != nil {
		return err
	}
	h.t.Cleanup(func() { client.Close() })
	if _, err := client.Write([]byte{1}); err != nil {
		return err
	}
	select {
	case server := <-p.accepted:
		p.Conns = append(p.Conns, Pushed{server, client})
		return nil
	case <-time.After(patience):
		return fmt.Errorf("no server has got the connection to %s", to)
	}
}

// Start uses all connections at once. The result waits for that, and returns the error of each broken one.
func (p *Pushes) Start(use func(Pushed) error) (wait func() []error) {
	var running sync.WaitGroup
	results := make([]error, len(p.Conns))
	for i, c := range p.Conns {
		running.Go(func() { results[i] = use(c) })
	}
	return func() (broken []error) {
		running.Wait()
		for _, err := range results {
			if err != nil {
				broken = append(broken, err)
			}
		}
		return broken
	}
}

// Send returns when so many bytes have arrived. They must fit into the sockets' buffers.
func Send(from, to net.Conn, bytes int) error {
	if _, err := from.Write(make([]byte, bytes)); err != nil {
		return err
	}
	_ = to.SetReadDeadline(time.Now().Add(15 * time.Second))
	_, err := io.CopyN(io.Discard, to, int64(bytes))
	return err
}

// ServerFirst sends more than a window in both directions, so that another director's sequence numbers are out of date.
func ServerFirst(c Pushed) error {
	for range 10 {
		if err := Send(c.Server, c.Client, 10_000); err != nil {
			return err
		}
		if err := Send(c.Client, c.Server, 10_000); err != nil {
			return err
		}
	}
	return nil
}
