package discovery

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// pipes is a listener in memory. The connections that it has lose all data after silence.
type pipes struct {
	conns  chan net.Conn
	epoch  atomic.Int64
	closed chan struct{}
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}
func (p *pipes) Close() error   { close(p.closed); return nil }
func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }
func (p *pipes) silence()       { p.epoch.Add(1) }

func (p *pipes) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	p.conns <- server
	return lossyConn{client, p, p.epoch.Load()}, nil
}

type lossyConn struct {
	net.Conn
	pipes *pipes
	epoch int64
}

func (c lossyConn) Write(data []byte) (int, error) {
	if c.epoch != c.pipes.epoch.Load() {
		return len(data), nil
	}
	return c.Conn.Write(data)
}

// TestDeadHTTP2Connection: after a connection has gone silent, at most one request fails.
func TestDeadHTTP2Connection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var onlyHTTP2 http.Protocols
		onlyHTTP2.SetUnencryptedHTTP2(true)
		network := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
		server := &http.Server{Protocols: &onlyHTTP2, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, `[{"targets": ["10.0.0.1:80"]}]`)
		})}
		go func() { _ = server.Serve(network) }()
		defer server.Close()
		s := &httpSource{url: "http://list.test/", most: 1, client: newHTTPClient()}
		transport := s.client.Transport.(*checker.Transport).Base
		transport.Protocols, transport.DialContext, transport.Proxy = &onlyHTTP2, network.dial, nil
		for i := range 3 {
			_, next, err := s.Find(t.Context())
			if err != nil && i != 1 {
				t.Errorf("request %d: %v", i+1, err)
			}
			if i == 0 {
				network.silence()
			}
			time.Sleep(next)
		}
	})
}

// TestRedirectToPlainHTTP: a token in the query of an https URL must not follow a redirect to http.
func TestRedirectToPlainHTTP(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("got %s without TLS", r.URL) }))
	defer plain.Close()
	secure := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, plain.URL+r.URL.RequestURI(), http.StatusFound)
	}))
	defer secure.Close()
	s := &httpSource{url: secure.URL + "/?token=t", most: 1, client: newHTTPClient()}
	s.client.Transport = secure.Client().Transport
	if _, _, err := s.Find(t.Context()); err == nil || !strings.Contains(err.Error(), "from https to http") {
		t.Errorf("got %v", err)
	}
}
