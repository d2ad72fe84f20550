package ordinary

import (
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// pushed has both ends of a connection on which the server sends unasked, as under "tail -f".
type pushed struct{ server, client net.Conn }

type pushes struct {
	t     *testing.T
	conns []pushed
}

func servePushes(f *testFarm) { f.morePorts = append(f.morePorts, pushPort) }

// openPushes connects three clients. They all use the same source ports, so source NAT must change some.
func (f *testFarm) openPushes() pushes {
	accepted := make(chan net.Conn)
	for _, s := range f.servers {
		f.acceptPushes(s, accepted)
	}
	p := pushes{t: f.t}
	for i := range 3 {
		h := f.machine(fmt.Sprint("reader", i+1), 40+i, outside)
		h.Route("default", f.addr(outside, 254))
		for _, port := range []int{20000, 20001, 20002} {
			client := f.dialFrom(h, port)
			select {
			case server := <-accepted:
				p.conns = append(p.conns, pushed{server, client})
			case <-time.After(5 * time.Second):
				f.t.Fatalf("no server has got the connection from %s", client.LocalAddr())
			}
		}
	}
	return p
}

func (f *testFarm) acceptPushes(s *server, accepted chan<- net.Conn) {
	ctx := f.t.Context()
	var l net.Listener
	err := s.Do(func() (err error) {
		l, err = (&net.ListenConfig{KeepAlive: -1}).Listen(ctx, "tcp", hostPort("", pushPort))
		return err
	})
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			if _, err := c.Read(make([]byte, 1)); err != nil { // a health check
				c.Close()
				continue
			}
			select {
			case accepted <- c:
			case <-ctx.Done():
			}
		}
	}()
}

func (f *testFarm) dialFrom(h *lab.Host, port int) (c net.Conn) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: port}, KeepAlive: -1, Timeout: 5 * time.Second}
	err := h.Do(func() (err error) {
		c, err = dialer.Dial("tcp", hostPort(f.vip, pushPort))
		return err
	})
	if err == nil {
		_, err = c.Write([]byte{1})
	}
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { c.Close() })
	return c
}

// start uses all connections at once. The result waits for that, and wants none to be broken.
func (p pushes) start(when string, use func(pushed) error) (wait func()) {
	var running sync.WaitGroup
	broken := make(chan error, len(p.conns))
	for _, c := range p.conns {
		running.Go(func() {
			if err := use(c); err != nil {
				broken <- err
			}
		})
	}
	return func() {
		p.t.Helper()
		running.Wait()
		if n := len(broken); n > 0 {
			p.t.Errorf("%s: %d of %d connections broke: %v", when, n, len(p.conns), <-broken)
		}
	}
}

// send returns when so many bytes have arrived. They must fit into the sockets' buffers.
func send(from, to net.Conn, bytes int) error {
	if _, err := from.Write(make([]byte, bytes)); err != nil {
		return err
	}
	_ = to.SetReadDeadline(time.Now().Add(15 * time.Second))
	_, err := io.CopyN(io.Discard, to, int64(bytes))
	return err
}

// serverFirst sends more than a window in both directions, so that the other director's sequence numbers are out of date.
func serverFirst(c pushed) error {
	for range 10 {
		if err := send(c.server, c.client, 10_000); err != nil {
			return err
		}
		if err := send(c.client, c.server, 10_000); err != nil {
			return err
		}
	}
	return nil
}

func failOverAndBack(f *testFarm) {
	first, second := f.directors[0], f.directors[1]
	conns := f.openPushes()
	time.Sleep(time.Second)
	began := time.Now()
	first.Must("failover")
	f.expectMove()
	conns.start("after the failover", serverFirst)()

	time.Sleep(5 * time.Second)
	second.Must("failover", "--to", first.Name)
	f.active = f.directors[:1]
	f.awaitHolders()
	time.Sleep(f.gap)
	if f.gap > 0 { // each of the two moves has it
		f.outage = time.Since(began)
	}
	conns.start("after the way back", serverFirst)()
}
