package deadconns

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	// handshakeTime lets the handshakes complete that began just before a drain. It is also the pause between two searches.
	handshakeTime = time.Second

	// searchTime limits one search, which would never end in a table that grows fast. The kernel forgets a handshake by then.
	searchTime = time.Minute
)

// IdleWatch finds the drained real servers that have no established connection, although the kernel counts some. The kernel
// counts a handshake as active, and only the entries show the difference. They are read in the background.
// Only the director's loop may use an IdleWatch.
type IdleWatch struct {
	Changed worker.Signal // Idle has another result

	kernel    table.Kernel
	source    conns.Source
	virtualOf VirtualOf
	searches  map[table.Pair]*search
	running   sync.WaitGroup
}

type search struct {
	stop context.CancelFunc
	idle atomic.Bool
}

// NewIdleWatch returns an IdleWatch without real servers.
func NewIdleWatch(kernel table.Kernel, source conns.Source, virtualOf VirtualOf) *IdleWatch {
	return &IdleWatch{
		Changed: worker.NewSignal(), kernel: kernel, source: source, virtualOf: virtualOf,
		searches: map[table.Pair]*search{},
	}
}

// Set replaces the watched real servers.
func (w *IdleWatch) Set(ctx context.Context, drained []table.Pair) {
	for p, s := range w.searches {
		if !slices.Contains(drained, p) {
			s.stop()
			delete(w.searches, p)
		}
	}
	for _, p := range drained {
		if w.searches[p] == nil {
			ctx, stop := context.WithCancel(ctx)
			s := &search{stop: stop}
			w.searches[p] = s
			w.running.Go(func() { w.run(ctx, p, s) })
		}
	}
}

// Idle returns the real servers for which the last search has proved that no connection is established.
func (w *IdleWatch) Idle() map[table.Pair]bool {
	idle := map[table.Pair]bool{}
	for p, s := range w.searches {
		if s.idle.Load() {
			idle[p] = true
		}
	}
	return idle
}

// Wait returns when all searches have ended. They end with the context of Set.
func (w *IdleWatch) Wait() { w.running.Wait() }

func (w *IdleWatch) run(ctx context.Context, p table.Pair, s *search) {
	for worker.Sleep(ctx, handshakeTime) {
		if idle := w.isIdle(ctx, p); s.idle.Swap(idle) != idle {
			w.Changed.Set()
		}
	}
}

// isIdle returns false after an error, so that the kernel's count decides.
func (w *IdleWatch) isIdle(ctx context.Context, p table.Pair) bool {
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	have, err := w.kernel.Read(ctx, p.Service)
	if err != nil || have.State[p.Service].Reals[p.Real].Weight > 0 {
		return false
	}
	v := w.virtualOf(p.Service)
	counted := v.Open(have.Reals[p])
	return counted == 0 || noneEstablished(w.source.Whole(ctx), v.Ports(), p.Real, counted)
}

// noneEstablished reads only as much of the list as it needs. counted is the kernel's number of open connections.
func noneEstablished(entries conns.Entries, ports []config.Ports, real netip.AddrPort, counted uint32) bool {
	var handshakes uint32
	for e, err := range entries {
		switch {
		case err != nil:
			return false
		case e.IsTemplate(), e.Real.Addr() != real.Addr(), !mayArriveAt(ports, e.Protocol, e.Virtual):
		case e.Protocol != table.TCP || e.State == "ESTABLISHED":
			return false
		case e.State == "SYN_RECV" && belongsTo(e, ports, real):
			handshakes++
		}
		if handshakes >= counted {
			return true
		}
	}
	return true
}

// belongsTo reports whether an entry of a real server's machine is surely counted for that real server.
func belongsTo(e conns.Entry, ports []config.Ports, real netip.AddrPort) bool {
	keptPort := real.Port() == 0 && e.Real.Port() == e.Virtual.Port()
	hasIt := func(p config.Ports) bool { return p.Protocol == e.Protocol && p.Has(e.Virtual) }
	return (e.Real == real || keptPort) && slices.ContainsFunc(ports, hasIt)
}
