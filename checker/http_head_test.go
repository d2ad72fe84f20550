package checker

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/md5"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// resetsAfter answers like a script under inetd, whose end resets the connection.
func resetsAfter(text string) func(net.Conn) {
	return func(c net.Conn) {
		says(text)(c)
		_ = c.(*net.TCPConn).SetLinger(0)
	}
}

func TestHTTPOfScripts(t *testing.T) {
	const ok, chunks = "HTTP/1.1 200 OK\r\n", "\r\n4\r\nsync\r\n0\r\n\r\n"
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = io.WriteString(w, "in sync")
	_ = w.Close()
	var trials []trial
	for name, serve := range map[string]func(net.Conn){
		"reset":                resetsAfter(ok + "\r\nin sync\r\n"),
		"chunked twice":        says(ok + "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n" + chunks),
		"chunked and a length": says(ok + "Content-Length: 1\r\ntransfer-encoding: Chunked\r\n" + chunks),
		"identity":             says(ok + "Transfer-Encoding: identity\r\n\r\nin sync"),
		"no colon":             says(ok + "Galera node\r\n\r\nin sync"),
		"no number":            says(ok + "Content-Length: $LENGTH\r\n\r\nin sync"),
		"only LF":              says("HTTP/1.0 200\nContent-Type : text/plain\n\nin sync"),
		"long line":            says(ok + "Transfer-Encoding:" + strings.Repeat(" ", 5000) + "chunked\r\n" + chunks),
		"two lengths":          says(ok + "CONTENT-LENGTH : 7\r\nContent-Length: 1\r\n\r\nin sync"),
		"empty first length":   says(ok + "Content-Length:\r\nContent-Length: 1\r\n\r\nin sync"),
		"similar name":         says(ok + "Content-Length-Range: 1\r\n\r\nin sync"),
		"interim length":       says("HTTP/1.1 103 Hints\r\nContent-Length: 1\r\n\r\n" + ok + "\r\nin sync"),
		"gzip":                 says(ok + "Content-Encoding: gzip\r\n\r\n" + packed.String()),
	} {
		trials = append(trials, trial{name: name, serve: serve, ok: true, reason: `status 200, body has "sync"`})
	}
	anyBody := func(s *Spec) { s.Receive = "" }
	tryAll(t, Spec{Type: HTTP, Receive: "sync"}, append(trials,
		trial{name: "miscounted", serve: resetsAfter(ok + "Content-Length: 40\r\n\r\nin sync"), with: anyBody, ok: true, reason: "status 200"},
		trial{name: "not synced", serve: resetsAfter("HTTP/1.1 503 Unavailable\r\n\r\nno"), reason: "status 503"},
		trial{name: "reset in the head", serve: resetsAfter(ok), reason: "connection reset by peer while reading the answer"},
	))
}

func TestOtherHeadersMakeNoGarbage(t *testing.T) {
	text, r := new(strings.Reader), bufio.NewReader(nil)
	allocations := testing.AllocsPerRun(100, func() {
		text.Reset("HTTP/1.1 200 OK\r\nServer: nginx\r\nContent-Type: text/html\r\nConnection: close\r\n\r\n")
		r.Reset(text)
		if _, err := readHead(r, false, nil); err != nil {
			t.Fatal(err)
		}
	})
	if allocations > 0 {
		t.Errorf("%v allocations, want none", allocations)
	}
}

func TestDigest(t *testing.T) {
	sum := func(body string) string { return fmt.Sprintf("%x", md5.Sum([]byte(body))) }
	large := strings.Repeat("x", 3*maxBody)
	tryAll(t, Spec{Type: HTTP, Digest: sum("Test")}, []trial{
		{name: "same", serve: says(page("Test")), ok: true, reason: "status 200, digest matches"},
		{name: "other", serve: says(page("Best")), reason: "the body's digest is " + sum("Best") + ", not " + sum("Test")},
		{name: "large", serve: says(page(large)), with: func(s *Spec) { s.Digest = sum(large) }, ok: true, reason: "status 200, digest matches"},
		{name: "other end", serve: says(page(large + "y")), with: func(s *Spec) { s.Digest = sum(large) }, reason: "the body's digest is …"},
	})
}

func TestHTTP2(t *testing.T) {
	for _, typ := range []Type{HTTP, HTTPS} {
		srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/old" {
				http.Redirect(w, r, "/new?a=1", http.StatusFound)
			}
			fmt.Fprintln(w, r.Proto, r.Host, r.URL, r.Header.Get("X-Check"))
		}))
		srv.Config.Protocols = new(http.Protocols)
		srv.Config.Protocols.SetHTTP2(true)
		srv.Config.Protocols.SetUnencryptedHTTP2(true)
		if srv.EnableHTTP2 = true; typ == HTTPS {
			srv.StartTLS()
		} else {
			srv.Start()
		}
		defer srv.Close()
		r := Once(t.Context(), Spec{
			Type: typ, HTTP2: true, Insecure: true, Follow: true, Request: "/old", VirtualHost: "a.example", Headers: "X-Check: lb",
			Target: netip.MustParseAddrPort(srv.Listener.Addr().String()), Timeout: 1e3 * quickTimeout,
		}, nil,

			io.Discard)

		if !r.OK || r.Sample != "HTTP/2.0 a.example /new?a=1 lb" {
			t.Errorf("%s: got %+v", typ, r)
		}
	}
	tryHostile(t, Spec{Type: HTTP, HTTP2: true})
}

// TestErrorPageIsRead: a server that sends an error page after its head gets no reset.
func TestErrorPageIsRead(t *testing.T) {
	ended := make(chan error, 1)
	target := standIn(t, "127.0.0.1:0", func(c net.Conn) {
		says("HTTP/1.0 503 Replica\r\nContent-Length: 9000\r\n\r\n" + strings.Repeat("x", 9000))(c)
		_, err := c.Read(make([]byte, 1))
		ended <- err
	})
	inBothWays(t, Spec{Type: HTTP, Target: target}, func(t *testing.T, r Result) {
		if err := <-ended; err != io.EOF || r.Reason != "status 503" {
			t.Errorf("the server got %v, and the check %+v", err, r)
		}
	})
}

// TestErrorPageThatHangs: the verdict doesn't wait for the timeout.
func TestErrorPageThatHangs(t *testing.T) {
	hangs := func(c net.Conn) {
		says("HTTP/1.0 503 Replica\r\n\r\n")(c)
		_, _ = io.Copy(io.Discard, c)
	}
	spec := Spec{Type: HTTP, Target: standIn(t, "127.0.0.1:0", hangs), Timeout: time.Minute}
	inBothWays(t, spec, func(t *testing.T, r Result) {
		if r.Reason != "status 503" || r.Duration >= spec.Timeout/2 {
			t.Errorf("got %+v", r)
		}
	})
}
