// Package deadconns ends the connections whose real server is gone. The Cutter completes what the director has cut, and the
// Finder makes the kernel stop counting those that died with a real server. ResetOn ends those on a VIP that has left.
//
// With dr and tun, the server's resets bypass the director. The kernel then counts a dead connection until tcp_timeout,
// and a scheduler such as wlc gives the server too few new ones. Only the clients know which connections still live.
// So when a server is back, the Finder asks them: see ask.go. It ends no connection itself.
// Some routers answer the question with a reset, which ends a living connection, so a virtual service must ask for it.
package deadconns

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	askEvery = time.Second
	listTime = 10 * time.Second // the kernel's list is slow
	pause    = 5 * time.Second  // servers that return meanwhile share one reading of it
)

// Finder is made with New.
type Finder struct {
	kernel    table.Kernel
	source    conns.Source
	virtualOf VirtualOf
	mayAsk    func(table.ServiceKey) bool
	log       *slog.Logger

	away map[table.Pair]bool // they went down without accepting connections; only Observe and Forget use it
	wake worker.Signal

	mu   sync.Mutex
	back map[table.Pair]bool
}

// New returns a Finder. mayAsk reports whether this director may send to the clients of a virtual service now.
func New(kernel table.Kernel, source conns.Source, virtualOf VirtualOf, mayAsk func(table.ServiceKey) bool,
	log *slog.Logger,
) *Finder {
	return &Finder{
		kernel: kernel, source: source, virtualOf: virtualOf, mayAsk: mayAsk, log: log,
		away: map[table.Pair]bool{}, back: map[table.Pair]bool{}, wake: worker.NewSignal(),
	}
}

// Observe takes the status of a real server that has a new verdict. Only one goroutine may call it.
func (f *Finder) Observe(p table.Pair, was checker.State, now checker.Status) {
	wasAway := f.away[p] || foundNoServer(now)
	delete(f.away, p)
	switch {
	case now.State == checker.Down && wasAway:
		f.away[p] = true
	case now.State == checker.Up && was == checker.Down && wasAway && f.mayAsk(p.Service):
		f.mu.Lock()
		defer f.mu.Unlock()
		f.back[p] = true
		f.wake.Set()
	}
}

// Forget drops a real server that has left the configuration. Only the goroutine of Observe may call it.
func (f *Finder) Forget(p table.Pair) { delete(f.away, p) }

// foundNoServer reports whether the last check that failed got no connection. A server that gives a bad answer still runs.
func foundNoServer(s checker.Status) bool {
	return s.LastFailure != nil && (s.LastFailure.Refused || s.LastFailure.NoAnswer)
}

// Run asks the clients of the real servers that are back, until ctx ends.
func (f *Finder) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		}
		if err := f.round(ctx); err != nil && ctx.Err() == nil {
			f.log.Warn("cannot probe all old connections of a real server, IPVS may count dead ones until tcp_timeout", "err", err)
		}
		worker.Sleep(ctx, pause)
	}
}

func (f *Finder) round(ctx context.Context) error {
	f.mu.Lock()
	back := f.back
	f.back = map[table.Pair]bool{}
	f.mu.Unlock()

	have, err := f.kernel.Read(ctx)
	if err != nil {
		return err
	}
	pick := f.filterFor(back, have)
	if pick == nil {
		return nil
	}
	list, incomplete := listEstablished(ctx, f.source, listTime, pick)
	list = f.ownConnections(list, back)
	if len(list) == 0 {
		return incomplete
	}
	f.log.Info("real server is up again, probing its old clients to find dead connections", "connections", len(list))
	stillWanted := func() *records.Filter { return f.filterFor(back, have) }
	return errors.Join(incomplete, askByNextHop(ctx, list, askEvery, stillWanted))
}

// ownConnections drops the connections of other virtual services, which the filter of a firewall mark selects, too.
func (f *Finder) ownConnections(list []records.Conn, back map[table.Pair]bool) []records.Conn {
	ports := map[netip.Addr][][]config.Ports{}
	for p := range back {
		ports[p.Real.Addr()] = append(ports[p.Real.Addr()], f.virtualOf(p.Service).Ports())
	}
	return slices.DeleteFunc(list, func(c records.Conn) bool {
		takesIt := func(own []config.Ports) bool { return mayArriveAt(own, c.Protocol, c.Virtual) }
		return !slices.ContainsFunc(ports[c.Real.Addr()], takesIt)
	})
}

// filterFor selects the connections of the real servers that are back. It is nil if none of them can have dead ones.
func (f *Finder) filterFor(back map[table.Pair]bool, have table.Have) *records.Filter {
	var reals []Cut
	for p := range back {
		reals = append(reals, Cut{Service: p.Service, Real: have.State[p.Service].Reals[p.Real]})
	}
	return filterOf(reals, func(c Cut) bool {
		return have.Reals[c.pair()].Active > 0 && c.Real.Forward != table.NAT && f.mayAsk(c.Service)
	})
}
