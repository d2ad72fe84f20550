package checker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// recorded is a server's connection that keeps what the check has sent, and its errors.
type recorded struct {
	net.Conn
	got []byte
	err error
}

func (c *recorded) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.got = append(c.got, p[:n]...)
	if err != io.EOF {
		c.err = errors.Join(c.err, err)
	}
	return n, err
}

func (c *recorded) Close() error { return nil }

// afterGoodCheck runs one check, and returns the server's connection after it has read all of it.
func afterGoodCheck(t *testing.T, spec Spec, serve func(net.Conn)) *recorded {
	t.Helper()
	ended := make(chan *recorded, 1)
	spec.Timeout = time.Minute
	spec.Target = standIn(t, "127.0.0.1:0", func(conn net.Conn) {
		c := &recorded{Conn: conn}
		serve(c)
		_, _ = io.Copy(io.Discard, c)
		_, err := conn.Write(nil) // fails if a reset has followed the FIN
		c.err = errors.Join(c.err, err)
		ended <- c
	})
	s := New(Options{}).newSchedule(t.Context())
	s.env.closer.wait = time.Minute
	s.report = func(o outcome) {
		if !o.result.OK {
			t.Errorf("got %q, want a good check", o.result.Reason)
		}
		s.cancel()
	}
	s.start(&sharedCheck{spec: new(spec.normalized()), target: spec.Target})
	for s.step() {
	}
	s.close()
	return <-ended
}

func TestGoodCheckClosesNormally(t *testing.T) {
	const head = "* HTTP/1.1 200 OK\r\n"
	long := "* " + strings.Repeat("x", maxBody+maxBody/2)
	lateBanner := func(c net.Conn) {
		_, _ = io.Copy(io.Discard, c)
		play(c, []string{"> 220-mail", "> 220 ready"})
	}
	rows := database{plugin: "mysql_native_password", rows: []string{"1", "2"}}
	for name, tt := range map[string]struct {
		spec  Spec
		serve func(net.Conn)
		last  string // what the check sends last
	}{
		"connect":               {Spec{Type: Connect}, plays(), ""},
		"banner":                {Spec{Type: Connect}, plays("> SSH-2.0"), ""},
		"late banner":           {Spec{Type: Connect}, lateBanner, ""},
		"banner after PROXY":    {Spec{Type: Connect, ProxyProtocol: "v1"}, lateBanner, ""},
		"long page":             {Spec{Type: HTTP}, plays("< GET", head+"\r\n", long), ""},
		"body after HEAD":       {Spec{Type: HTTP, Method: "HEAD"}, plays("< HEAD", head+"\r\n", long), ""},
		"more than is expected": {Spec{Type: SimpleTCP, Expect: "ok"}, plays("> ok", long), ""},
		"unread rows":           {Spec{Type: MySQL, Login: "probe", Request: "SELECT 1"}, rows.serve, string(mysqlPacket(0, "\x01"))},
		"asked for a password":  {Spec{Type: PgSQL}, plays("* R\x00\x00\x00\x08\x00\x00\x00\x03"), "\x00\x00"},
		"trusted":               {Spec{Type: PgSQL}, plays("* R\x00\x00\x00\x08\x00\x00\x00\x00"), "X\x00\x00\x00\x04"},
	} {
		t.Run(name, func(t *testing.T) {
			c := afterGoodCheck(t, tt.spec, tt.serve)
			if c.err != nil {
				t.Errorf("the server got %v, want a normal close", c.err)
			}
			if !strings.HasSuffix(string(c.got), tt.last) {
				t.Errorf("the server got %q, want %q at the end", c.got, tt.last)
			}
		})
	}
}

func TestGoodCheckSendsCloseNotify(t *testing.T) {
	cert := (*authority)(nil).sign(t, time.Now().Add(time.Hour))
	config := &tls.Config{Certificates: []tls.Certificate{cert}, MaxVersion: tls.VersionTLS12} // 1.3 hides the type of a record
	for _, typ := range []Type{TLS, HTTPS, SimpleTCP} {
		c := afterGoodCheck(t, Spec{Type: typ, TLS: typ == SimpleTCP, Insecure: true}, within(config, plays("> HTTP/1.1 204 OK", "> ")))
		last := c.got
		for rest := c.got; len(rest) > 0; rest = rest[5+int(rest[3])<<8+int(rest[4]):] {
			last = rest
		}
		if alert := byte(21); last[0] != alert {
			t.Errorf("%s: the last record has type %d, want an alert", typ, last[0])
		}
	}
}

func TestGoodCheckSendsGoAway(t *testing.T) {
	c := afterGoodCheck(t, Spec{Type: HTTP, HTTP2: true, Method: http.MethodHead}, func(c net.Conn) {
		_, _ = io.CopyN(io.Discard, c, int64(len("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")))
		const headers = 1
		for head := make([]byte, 9); head[3] != headers; {
			if _, err := io.ReadFull(c, head); err != nil {
				return
			}
			_, _ = io.CopyN(io.Discard, c, int64(head[2]))
		}
		const settings, status200 = "\x00\x00\x00\x04\x00\x00\x00\x00\x00", "\x00\x00\x01\x01\x05\x00\x00\x00\x01\x88"
		_, _ = io.WriteString(c, settings+status200)
	})
	if !strings.Contains(string(c.got), goAwayFrame) {
		t.Errorf("the server got %q, want GOAWAY", c.got)
	}
}

func TestCloseAtHighRates(t *testing.T) {
	for interval, want := range map[time.Duration]error{3 * time.Second: io.EOF, tick: unix.ECONNRESET} {
		ctx, cancel := context.WithCancelCause(t.Context())
		target := standIn(t, "127.0.0.1:0", func(c net.Conn) {
			_, err := c.Read(make([]byte, 1))
			cancel(err)
		})
		var watches []Watch
		for i := range 3 {
			spec := &Spec{Type: Connect, Target: target, Interval: interval, Timeout: time.Minute}
			spec.Source = netip.AddrFrom4([4]byte{127, 0, 0, byte(1 + i)})
			watches = append(watches, Watch{ID: ID(fmt.Sprint(i)), Spec: spec})
		}
		c := New(Options{})
		c.Set(watches)
		_ = c.Run(ctx)
		if got := context.Cause(ctx); !errors.Is(got, want) {
			t.Errorf("three checks every %v: the server got %v, want %v", interval, got, want)
		}
	}
}
