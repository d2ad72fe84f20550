package api

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// mustGet answers with the status code and the body.
// Addr returns the address of the HTTP port, or nil if it is off.
func (s *Server) Addr() net.Addr {
	if ln := s.web.current().ln; ln != nil {
		return ln.Addr()
	}
	return nil
}

func mustGet(t *testing.T, url string) (int, string) {
	t.Helper()
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

// freePort is a port that nobody had a moment ago.
func freePort(t *testing.T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	_, port, err := net.SplitHostPort(ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// eventually waits for what another goroutine does.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(3 * time.Second); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if ok() {
			return
		}
	}
	t.Fatalf("never: %s", what)
}

func refused(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

func TestListenErrors(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for addr, want := range map[string]string{
		taken.Addr().String(): fmt.Sprintf("listen on %s: address already in use; is another ipvsd running? "+
			"Otherwise set [http] listen to a free port", taken.Addr()),
		"192.0.2.1:9117": "listen on 192.0.2.1:9117: cannot assign requested address; " +
			"no interface has this address, change [http] listen",
		"127.0.0.1": "listen on 127.0.0.1: address 127.0.0.1: missing port in address",
	} {
		err := newHTTPServer(http.NotFoundHandler(), quiet()).setAddress(addr)
		if err == nil || err.Error() != want {
			t.Errorf("error %q, want %q", err, want)
		}
	}
}

// A port that another program has at the start is opened when it is free. Until then,
// a reload with the same address succeeds.
func TestPortTakenAtStart(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	addr := taken.Addr().String()
	s, err := Listen(&fakeSource{active: true}, NewMetrics(""), Options{Log: quiet(), Socket: t.TempDir() + "/ipvsd.sock", HTTP: addr})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	if err := s.SetHTTPAddress(addr); err != nil || s.Addr() != nil {
		t.Errorf("the same address again: %v; listening on %v", err, s.Addr())
	}
	taken.Close()
	eventually(t, "the port is open", func() bool { return s.Addr() != nil })
	mustGet(t, "http://"+addr+"/active")
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestServerMove(t *testing.T) {
	s, _ := startServer(t, &fakeSource{active: true})
	first := s.Addr().String()
	if code, body := mustGet(t, "http://"+first+"/active"); code != 200 || body != "active\n" {
		t.Fatalf("%d %q", code, body)
	}

	if err := s.SetHTTPAddress("127.0.0.1:1:1"); err == nil {
		t.Error("a nonsense address is taken")
	}
	mustGet(t, "http://"+first+"/active")

	// Another port: the old one goes once the new one is there.
	second := "127.0.0.1:" + freePort(t)
	if err := s.SetHTTPAddress(second); err != nil {
		t.Fatal(err)
	}
	mustGet(t, "http://"+second+"/active")
	eventually(t, "the old port is closed", func() bool { return refused(first) })

	// The same port on all addresses excludes the old listener.
	_, port, _ := net.SplitHostPort(second)
	if err := s.SetHTTPAddress("0.0.0.0:" + port); err != nil {
		t.Fatal(err)
	}
	mustGet(t, "http://"+second+"/active")

	// The same again changes nothing, "" closes, and it can come back.
	if err := s.SetHTTPAddress("0.0.0.0:" + port); err != nil {
		t.Fatal(err)
	}
	if err := s.SetHTTPAddress(""); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the port is closed", func() bool { return refused(second) })
	if s.Addr() != nil {
		t.Errorf("Addr is %v", s.Addr())
	}
	if err := s.SetHTTPAddress(second); err != nil {
		t.Fatal(err)
	}
	mustGet(t, "http://"+second+"/active")
}

// The new address can't be had, and to find out the old one was closed.
func TestServerMoveComesBack(t *testing.T) {
	port := freePort(t)
	s, _ := startServer(t, &fakeSource{active: true})
	if err := s.SetHTTPAddress("127.0.0.1:" + port); err != nil {
		t.Fatal(err)
	}
	other, err := net.Listen("tcp", "127.0.0.2:"+port)
	if err != nil {
		t.Skip("this machine has no 127.0.0.2")
	}
	defer other.Close()
	if err := s.SetHTTPAddress("0.0.0.0:" + port); !errors.Is(err, syscall.EADDRINUSE) {
		t.Fatalf("error %v", err)
	}
	mustGet(t, "http://127.0.0.1:"+port+"/active")
}

// Moves faster than Run takes them leave no port open behind.
func TestServerMovesBeforeRun(t *testing.T) {
	w := newHTTPServer(http.NotFoundHandler(), quiet())
	var addrs []string
	for range 3 {
		addrs = append(addrs, "127.0.0.1:"+freePort(t))
		if err := w.setAddress(addrs[len(addrs)-1]); err != nil {
			t.Fatal(err)
		}
	}
	if !refused(addrs[0]) || !refused(addrs[1]) || refused(addrs[2]) {
		t.Error("want the last address open, and only that")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := w.run(ctx); err != nil {
		t.Fatal(err)
	}
	if !refused(addrs[2]) {
		t.Error("open after run")
	}
}

// Who doesn't finish a request, or doesn't read the answer, keeps neither
// others nor the end waiting.
func TestServerStopsWithSlowClients(t *testing.T) {
	socket := t.TempDir() + "/ipvsd.sock"
	s, err := Listen(&fakeSource{status: bigStatus(1000, 10)}, NewMetrics(""), Options{Log: quiet(), Socket: socket, HTTP: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	for _, request := range []string{"GET /healthz HT", "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"} {
		conn, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, request); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(request, "metrics") { // the answer has begun
			if _, err := bufio.NewReader(conn).ReadString('\n'); err != nil {
				t.Fatal(err)
			}
		}
	}
	if code, _ := mustGet(t, "http://"+s.Addr().String()+"/healthz"); code != 200 {
		t.Errorf("status %d", code)
	}
	start := time.Now()
	cancel()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if took := time.Since(start); took > stopTimeout+500*time.Millisecond {
		t.Errorf("stopping took %v", took)
	}
}

func TestHeaderLimit(t *testing.T) {
	s, _ := startServer(t, &fakeSource{})
	req, err := http.NewRequest("GET", "http://"+s.Addr().String()+"/healthz", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-Long", strings.Repeat("x", 2*maxHeaderBytes))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("status %d", resp.StatusCode)
	}
}

// One connection too many closes the one that was idle for the longest time.
func TestConnectionLimit(t *testing.T) {
	l := &connLimit{max: 2, open: map[net.Conn]uint64{}}
	connect := func() (client, server net.Conn) {
		client, server = net.Pipe()
		l.changed(server, http.StateNew)
		return client, server
	}
	closed := func(client net.Conn) bool {
		_ = client.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
		_, err := client.Read(make([]byte, 1))
		return errors.Is(err, io.EOF)
	}
	busy, busyServer := connect()
	used, usedServer := connect()
	l.changed(busyServer, http.StateActive)
	l.changed(usedServer, http.StateActive)
	l.changed(usedServer, http.StateIdle)
	idle, idleServer := connect()
	if !closed(used) || closed(busy) {
		t.Error("want the idle connection closed, and not the one with a request")
	}
	connect()
	if !closed(idle) || closed(busy) {
		t.Error("want the connection closed that has sent nothing yet")
	}
	l.changed(idleServer, http.StateClosed)
	_, last := connect()
	l.changed(last, http.StateClosed)
	connect()
	if closed(busy) || len(l.open) != 2 {
		t.Error("closed, although there was room")
	}
}

// Clients that keep their connections open must not keep a load balancer from
// asking for /active.
func TestIdleConnectionsLockNobodyOut(t *testing.T) {
	s, err := Listen(&fakeSource{status: testStatus(), ready: true, active: true}, NewMetrics("x"),
		Options{Log: quiet(), Socket: filepath.Join(t.TempDir(), "s"), HTTP: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { ended <- s.Run(ctx) }()
	defer func() {
		cancel()
		<-ended
	}()
	for range maxConns {
		conn, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, "GET /active HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, resp.Body)
	}
	// Less than idleTimeout, which frees a connection anyway.
	client := &http.Client{Timeout: idleTimeout / 2, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + s.Addr().String() + "/active")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("/active: %s", resp.Status)
	}
}
