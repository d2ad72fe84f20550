package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const httpDuty worker.Duty = "http"

// httpServer serves [http] listen, or the control socket. setAddress opens the port, run
// serves it.
type httpServer struct {
	handler http.Handler
	isVIP   func(netip.Addr) bool // only for a TCP port
	log     *slog.Logger
	wake    worker.Signal // now has changed
	tasks   sync.WaitGroup
	fails   chan error // of a listener
	served  endpoint   // only for serve

	mu  sync.Mutex
	now endpoint
}

// endpoint is one port; the zero value is none. Without ln, run tries again to open it.
type endpoint struct {
	addr string // as in the configuration file
	ln   net.Listener
	http *http.Server
}

func newHTTPServer(h http.Handler, log *slog.Logger) *httpServer {
	return &httpServer{handler: h, log: log, wake: worker.NewSignal(), fails: make(chan error, 1)}
}

// setAddress replaces the open port with addr; "" only closes it. It may be
// called before and during run, and changes nothing if it fails. The new port
// is opened before the old one is closed, unless the two conflict (the same
// port on one address and on all addresses): then no port is open for a moment.
func (w *httpServer) setAddress(addr string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	old := w.now
	if old.addr == addr {
		return nil
	}
	closeOld := sync.OnceFunc(func() {
		if old.ln != nil {
			_ = old.ln.Close()
			w.tasks.Go(func() {
				defer apiJob.Recover()
				stopHTTP(old.http)
			})
		}
	})
	next, err := w.open(addr)
	if errors.Is(err, syscall.EADDRINUSE) && samePort(addr, old.addr) {
		closeOld()
		if next, err = w.open(addr); err != nil {
			next, _ = w.open(old.addr) // if that fails, run tries again
		}
	} else if err != nil {
		return err
	}
	w.now = next
	httpDuty.Forget() // reopen reports it again if no port is open
	w.wake.Set()
	closeOld()
	return err
}

// open opens a port. Its errors contain a remedy.
func (w *httpServer) open(addr string) (endpoint, error) {
	if addr == "" {
		return endpoint{}, nil
	}
	ln, err := net.Listen("tcp", addr)
	if err == nil {
		handler := w.handler
		if ln.Addr().(*net.TCPAddr).IP.IsUnspecified() {
			handler = hideAtVIPs(w.isVIP, handler)
		}
		return endpoint{addr, ln, newHTTP(handler, maxConns, w.log)}, nil
	}
	hint := ""
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		hint = "; is another ipvsd running? Otherwise set [http] listen to a free port"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		hint = "; no interface has this address, change [http] listen"
		at, _ := netip.ParseAddrPort(addr)
		if vrf, _ := host.VRFWith(at.Addr(), nil); vrf.Name != "" {
			hint = "; this address is in the VRF " + vrf.Name + ", set [http] listen to all addresses and net.ipv4.tcp_l3mdev_accept to 1"
		}
	case errors.Is(err, syscall.EACCES):
		hint = "; ports below 1024 need CAP_NET_BIND_SERVICE, set [http] listen to a higher port"
	}
	return endpoint{addr: addr}, fmt.Errorf("listen on %s: %w%s", addr, cause(err), hint)
}

func (w *httpServer) current() endpoint {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.now
}

// run serves requests until ctx ends, then gives running requests one second to
// finish. It returns an error if the listener fails.
func (w *httpServer) run(ctx context.Context) error {
	defer w.tasks.Wait()
	defer w.setAddress("")
	return apiJob.Run(ctx, w.serve)
}

// serve starts to serve each port that is opened.
func (w *httpServer) serve(ctx context.Context) error {
	var retry <-chan time.Time
	w.wake.Set() // setAddress may have been called before run
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-w.fails:
			return err
		case <-retry:
			w.reopen()
		case <-w.wake:
			e := w.current()
			if e == w.served || e.ln == nil {
				retry = time.After(time.Second)
				continue
			}
			w.log.Info("HTTP server listening", "listen", e.ln.Addr().String())
			w.served = e
			w.tasks.Go(func() {
				err := e.http.Serve(e.ln)
				if errors.Is(err, http.ErrServerClosed) || errors.Is(err, net.ErrClosed) {
					return // closed by this process
				}
				select {
				case w.fails <- fmt.Errorf("HTTP server on %s: %v", e.addr, err):
				default:
				}
			})
		}
	}
}

// reopen tries again to open a port that was not available.
func (w *httpServer) reopen() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.now.ln == nil && w.now.addr != "" {
		var err error
		w.now, err = w.open(w.now.addr)
		httpDuty.Report(err)
		w.wake.Set()
	}
}

// newHTTP returns an http.Server with the limits of this package.
func newHTTP(h http.Handler, conns int, log *slog.Logger) *http.Server {
	limit := &connLimit{max: conns, open: map[net.Conn]uint64{}}
	return &http.Server{
		Handler:           guardRequests(h),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug), // mostly errors of clients
		ConnState: func(conn net.Conn, state http.ConnState) {
			defer apiJob.Recover()
			limit.changed(conn, state)
		},
	}
}

// stopHTTP closes the port at once and each connection when its request is
// finished, after stopTimeout at the latest.
func stopHTTP(h *http.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := h.Shutdown(ctx); err != nil {
		_ = h.Close()
	}
}

// cause removes the text that package net adds to a system call's error,
// because the message already contains the address.
func cause(err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}

// samePort reports whether two listen addresses conflict because they have the
// same port and one of them covers all addresses.
func samePort(a, b string) bool {
	_, pa, errA := net.SplitHostPort(a)
	_, pb, errB := net.SplitHostPort(b)
	return errA == nil && errB == nil && pa == pb
}

// connLimit is the limit of open connections of a server.
type connLimit struct {
	max     int
	mu      sync.Mutex
	changes uint64
	open    map[net.Conn]uint64 // number of the latest change of state; higher for all that answer a request
}

// changed is called for each change of a connection's state. If there is one connection
// too many, it closes the one that has been idle for the longest time, so that clients
// with idle connections can't lock out others.
func (l *connLimit) changed(conn net.Conn, state http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, conn)
	if state == http.StateClosed {
		return
	}
	if len(l.open) >= l.max {
		idle := slices.MinFunc(slices.Collect(maps.Keys(l.open)), func(a, b net.Conn) int { return cmp.Compare(l.open[a], l.open[b]) })
		_ = idle.Close()
		delete(l.open, idle)
	}
	l.changes++
	l.open[conn] = l.changes
	if state == http.StateActive {
		l.open[conn] |= 1 << 63
	}
}
