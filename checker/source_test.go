package checker

import (
	"context"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"
)

// TestSource: checks come from the source address that the Spec has, also those that the
// Run goroutine runs.
func TestSource(t *testing.T) {
	const source = "127.0.0.9"
	from := make(chan string, 10)
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	go func() {
		for {
			conn, err := tcp.Accept()
			if err != nil {
				return
			}
			from <- conn.RemoteAddr().(*net.TCPAddr).IP.String()
			_, _ = io.WriteString(conn, "HTTP/1.0 200 OK\r\n\r\n")
			_ = conn.Close()
		}
	}()
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	go func() {
		b := make([]byte, 100)
		for {
			n, peer, err := udp.ReadFrom(b)
			if err != nil {
				return
			}
			from <- peer.(*net.UDPAddr).IP.String()
			_, _ = udp.WriteTo(b[:n], peer)
		}
	}()
	spec := func(s Spec) Spec {
		at := tcp.Addr()
		if s.Type == UDP {
			at = udp.LocalAddr()
		}
		s.Target, s.Source, s.Timeout = netip.MustParseAddrPort(at.String()), netip.MustParseAddr(source), time.Minute
		return s
	}
	want := func(name string) {
		t.Helper()
		if got := <-from; got != source {
			t.Errorf("%s comes from %s, want %s", name, got, source)
		}
	}
	for name, s := range map[string]Spec{
		"connect": {Type: Connect}, "http": {Type: HTTP}, "http with redirects": {Type: HTTP, Follow: true},
		"a dialogue": {Type: SimpleTCP, Expect: "HTTP"}, "udp": {Type: UDP, Send: "hello"},
	} {
		Once(t.Context(), spec(s), nil, io.Discard)
		want(name)
	}

	ctx, cancel := context.WithCancel(t.Context())
	c, done := New(Options{}), make(chan error)
	go func() { done <- c.Run(ctx) }()
	c.Set([]Watch{{ID: "a", Spec: ptr(spec(Spec{Type: HTTP}))}})
	want("a check of the Run goroutine")
	cancel()
	<-done
}
