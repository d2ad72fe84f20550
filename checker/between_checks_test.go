package checker

import (
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"
)

func startChecker(t *testing.T, opts Options) *Checker {
	c := New(opts)
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return c
}

func listenTCP(t *testing.T) (*net.TCPListener, netip.AddrPort) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l, netip.MustParseAddrPort(l.Addr().String())
}

// TestRecheck has an additional run overtake a scheduled one, whose result then doesn't count.
func TestRecheck(t *testing.T) {
	c := startChecker(t, Options{})
	l, addr := listenTCP(t)
	accept := func() net.Conn {
		t.Helper()
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_, _ = conn.Read(make([]byte, 4096))
		return conn
	}
	answer := func(conn net.Conn, status string) {
		_, _ = conn.Write([]byte("HTTP/1.0 " + status + "\r\nContent-Length: 0\r\n\r\n"))
		conn.Close()
	}
	await := func(want State) {
		for c.States()["a"] != want {
			<-c.Changed()
		}
	}
	c.Set([]Watch{{ID: "a", Spec: &Spec{Type: HTTP, Target: addr, Interval: 50 * time.Millisecond, Timeout: time.Minute}}})
	answer(accept(), "503 Busy")
	await(Down)
	hanging := accept()
	c.Recheck(t.Context(), "a")
	answer(accept(), "200 OK")
	await(Up)
	answer(hanging, "503 Busy")
	defer accept().Close() // the next scheduled run, so the last one is over
	if s, _ := c.Status("a"); s.State != Up || s.Good != 1 || s.Bad != 1 {
		t.Errorf("want one bad and one good result: %+v", s)
	}
}
