package gossip

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// realNode runs on loopback sockets.
func realNode(t *testing.T, name string, listen netip.AddrPort, join ...netip.AddrPort) (*Gossip, func()) {
	t.Helper()
	g, err := New(Options{Name: name, Listen: listen, Join: join, Keys: []Key{{1}}, BootID: rand.Uint64(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- g.Run(ctx) }()
	return g, func() {
		cancel()
		select {
		case err := <-done:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(5 * time.Second):
			t.Error("Run doesn't end")
		}
	}
}

// freePorts returns two ports of an address that no program uses.
func freePorts(t *testing.T, host string) (free [2]netip.AddrPort) {
	t.Helper()
	for i := range free {
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if errors.Is(err, syscall.EADDRNOTAVAIL) {
			t.Skip("no IPv6 here")
		}
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		free[i] = l.Addr().(*net.TCPAddr).AddrPort()
	}
	return free
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for began := time.Now(); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > 5*time.Second {
			t.Fatal("not within 5 s:", what)
		}
	}
}

func TestLoopback(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "::1"} {
		t.Run(host, func(t *testing.T) {
			defer goleak.VerifyNone(t)
			at := freePorts(t, host)
			a, stopA := realNode(t, "a", at[0])
			eventually(t, "listening", func() bool { return a.list.Load() != nil })
			b, stopB := realNode(t, "b", at[1], at[0])
			eventually(t, "joined", func() bool { return len(a.Members()) == 2 && len(b.Members()) == 2 })
			if err := b.Broadcast([]byte("from b")); err != nil {
				t.Fatal(err)
			}
			if err := a.Send(at[1], []byte("from a")); err != nil {
				t.Fatal(err)
			}
			if m := <-a.Received(); string(m.Payload) != "from b" || m.From != "b" || m.Addr != at[1] {
				t.Errorf("%+v", m)
			}
			if m := <-b.Received(); string(m.Payload) != "from a" {
				t.Errorf("%+v", m)
			}
			ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
			defer cancel()
			b.Leave(ctx)
			eventually(t, "left", func() bool { return a.Members()[1].State == Left })
			stopB()
			stopA()
		})
	}
}

// TestInboundLimits: without the key nobody can have a director keep more than a
// bounded number of streams and bytes, and a new stream always gets through.
func TestInboundLimits(t *testing.T) {
	n, err := listenNet(t.Context(), netip.MustParseAddrPort("127.0.0.1:0"), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Shutdown()
	open := func() (client, server net.Conn) {
		t.Helper()
		client, err := net.Dial("tcp", n.tcp.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { client.Close() })
		if _, err := client.Write([]byte{0}); err != nil { // tells whom the stream is for
			t.Fatal(err)
		}
		return client, <-n.StreamCh()
	}
	oldest, _ := open()
	for range maxInbound - 1 {
		open()
	}
	client, server := open()
	if _, err := oldest.Read(make([]byte, 1)); err == nil {
		t.Error("the oldest stream is still open")
	}
	go client.Write(make([]byte, 2*maxStreamBytes))
	got, err := io.Copy(io.Discard, server)
	if got != maxStreamBytes || err == nil {
		t.Errorf("%d bytes arrived, %v; want %d and an error", got, err, maxStreamBytes)
	}
	_ = server.Close()
}

func TestPackets(t *testing.T) {
	for _, ip := range []string{"127.0.0.1", "::1"} {
		n, err := listenNet(t.Context(), netip.AddrPortFrom(netip.MustParseAddr(ip), 0), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Shutdown()
		self := n.udp.LocalAddr().String()
		if _, err := n.WriteTo([]byte("hello"), self); err != nil {
			t.Fatal(err)
		}
		if p := <-n.PacketCh(); string(p.Buf) != "hello" || p.From.String() != self {
			t.Errorf("%q from %v, want it from %s", p.Buf, p.From, self)
		}
		var failed *net.OpError // as memberlist expects it
		if _, err := n.WriteTo(make([]byte, 1<<16), self); !errors.As(err, &failed) || failed.Op != "write" || failed.Net != "udp" {
			t.Errorf("a packet that is too long: %v", err)
		}
	}
}

// Directors at boot may be faster than their network.
func TestListenAgain(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().(*net.TCPAddr).AddrPort()
	g, stop := realNode(t, "a", addr)
	defer stop()
	eventually(t, "told", func() bool {
		p := g.Problems()
		return len(p) == 1 && p[0].Kind == "listen" && strings.Contains(p[0].Text, "address already in use")
	})
	_ = l.Close()
	eventually(t, "listening", func() bool { return len(g.Members()) == 1 && len(g.Problems()) == 0 })
}

// TestNoKey: without a key, a director listens only where no other machine can send.
func TestNoKey(t *testing.T) {
	for _, tc := range []struct {
		listen   string
		insecure bool
		want     string
	}{
		{"127.0.0.1:7946", false, ""},
		{"192.168.0.103:7946", true, ""},
		{"192.168.0.103:7946", false, "no cluster key: any machine that reaches 192.168.0.103:7946 could join as a director; " +
			"create a key with `ipvsd cluster keygen -o FILE`"},
	} {
		_, err := New(Options{Name: "lb1", Listen: netip.MustParseAddrPort(tc.listen), Insecure: tc.insecure})
		if got := errText(err); tc.want == "" && got != "" || !strings.Contains(got, tc.want) {
			t.Errorf("listen %s, insecure %v: %q, want %q", tc.listen, tc.insecure, got, tc.want)
		}
	}
}
