// Package served finds virtual services whose clients fail although the health checks pass, and VIPs for which
// another machine answers.
//
// For the clients, it combines three things that the kernel knows, and reads each only if the one before gives a reason:
//
//	SYN packets of clients ─▶ counters of the real servers ─▶ state of these connections in the kernel's table
//
// None of them is enough alone. With dr and tun, the counters and the table are the same for a SYN scan and for a client
// that gets no answer. The packets don't say which real server got a connection. The table is too large to read it often.
//
// For a planned failover, handshakes.go sees which real server each new connection gets, and attempts.go which get an answer.
package served

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/kernel/counters"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

const (
	interval     = 2 * time.Second // between two rounds; the kernel updates its counters as often
	idleInterval = 4 * time.Second // after a round with nothing to examine
)

// Cause is the point at which the connections of clients fail.
type Cause int

// The causes.
const (
	NotScheduled Cause = iota // the packets reach this machine, but IPVS makes no connection for them
	NoAnswer                  // nat: no answer passes through the director
	Refused                   // nat: the real server answers with a reset
	Incomplete                // the handshake doesn't complete
)

// Failure says that the clients of a virtual service fail.
type Failure struct {
	Cause   Cause
	Forward table.Forward
	Tunnel  table.Tunnel
	To      netip.AddrPort   // where the clients connect to
	Reals   []netip.AddrPort // sorted; none with NotScheduled
	Since   time.Time
}

// Watcher watches the connections of clients. Only one goroutine may use it.
type Watcher struct {
	Kernel table.Kernel

	sockets []packet.Socket // nil: not open
	sample  []segment       // received while the sockets were last open, if they are closed between two rounds
	meter   counters.Meter
	last    time.Time // of the last round
	busy    bool      // the last round had something to examine, or sampled clients for the next
	judge   judge

	nextRead time.Time // of the kernel's table, unless clients seem to fail
}

// Pause returns the time until the next round.
func (w *Watcher) Pause() time.Duration {
	if w.busy {
		return interval
	}
	return idleInterval
}

// Round examines what has happened since the last round, and returns the virtual services whose clients fail. udp are
// the UDP services with nat. Round calls services only if there is something to examine.
func (w *Watcher) Round(ctx context.Context, udp []table.ServiceKey, services func() []Service) (map[table.ServiceKey]Failure, error) {
	r, began := round{now: time.Now()}, w.last
	w.last = r.now
	var errPackets, err error
	r.arrivals, errPackets = w.arrivals(ctx, r.now)
	tcp := len(r.arrivals.clients) > 0 || w.judge.hasWork()
	w.busy = tcp || len(udp) > 0 || len(sortArrivals(w.sample, true).clients) > 0
	if !tcp && len(udp) == 0 {
		return nil, errPackets
	}
	r.services = services()
	if err := w.readCounters(ctx, &r, tcp, udp); err != nil {
		return w.judge.failures(), fmt.Errorf("read the IPVS counters: %w", err)
	}
	if w.judge.readsTable(r, w.nextRead) {
		r.table, err = w.readTable(ctx, r.arrivals, began)
	}
	w.judge.update(r)
	return w.judge.failures(), errors.Join(errPackets, err)
}

// readTable looks for the clients that have arrived since a time.
func (w *Watcher) readTable(ctx context.Context, a arrivals, since time.Time) (lookup, error) {
	timeouts, err := w.Kernel.Timeouts(ctx)
	if err != nil {
		return lookup{}, fmt.Errorf("read the IPVS timeouts: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, maxReadTime)
	defer cancel()
	began := time.Now()
	defer func() { w.nextRead = began.Add(min(readPause*time.Since(began), forgetAfter)) }()
	return findConnections(conns.List(ctx), a, timeouts, time.Since(since))
}
