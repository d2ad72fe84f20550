package served

import (
	"maps"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

const (
	// stuckMemory is long enough for an operator to ask. The kernel forgets a handshake before its client gives up.
	stuckMemory = 10 * time.Minute

	maxSYNs = 12 // that a client sends for one connection
)

// Stuck describes the handshakes that didn't complete on a real server which has never served. Anybody can cause one with a
// single SYN, so it is only a hint for an operator who asks.
type Stuck struct {
	To    netip.AddrPort // where the last client connected to
	Since time.Time

	last    time.Time
	synSize uint64 // the largest one
}

// firstClients remembers what became of the first TCP clients of each real server.
type firstClients struct {
	served map[table.Pair]bool
	stuck  map[table.Pair]Stuck
}

func (f *firstClients) update(r round, all map[path]evidence) {
	if f.served == nil {
		f.served, f.stuck = map[table.Pair]bool{}, map[table.Pair]Stuck{}
	}
	for p, e := range all {
		pair, clients := table.Pair{Service: e.service, Real: p.real}, len(r.arrivals.clients[p.to])
		switch {
		case !p.real.IsValid(), e.service.Protocol == table.UDP, clients == 0:
		case e.served > 0:
			f.served[pair] = true
		case len(e.failed) > 0:
			f.addStuck(pair, p.to, uint64(r.arrivals.sizes[p.to]/clients), r.now)
		}
	}
	for pair, c := range r.have.Reals {
		if c.Inactive > 0 { // the kernel counts a handshake as active
			f.served[pair] = true
		}
	}
	maps.DeleteFunc(f.stuck, func(pair table.Pair, s Stuck) bool {
		return f.served[pair] || !s.explains(r.have.Reals[pair], isNAT(r, pair))
	})
	if r.allCounters && len(f.served) > len(r.have.Reals) {
		maps.DeleteFunc(f.served, func(pair table.Pair, _ bool) bool {
			_, exists := r.have.Reals[pair]
			return !exists
		})
	}
}

func (f *firstClients) addStuck(pair table.Pair, to netip.AddrPort, synSize uint64, now time.Time) {
	s, known := f.stuck[pair]
	if !known {
		s.Since = now
	}
	f.stuck[pair] = Stuck{To: to, Since: s.Since, last: now, synSize: max(s.synSize, synSize)}
}

// explains reports whether SYNs account for all the traffic of a real server, which may be older than this process.
// Only nat shows replies. With a tunnel, the kernel counts ICMP errors as outgoing packets.
func (s Stuck) explains(c table.Counters, nat bool) bool {
	replied := nat && c.PacketsOut > 0
	return !replied && c.PacketsIn <= maxSYNs*c.Conns && c.BytesIn <= s.synSize*c.PacketsIn
}

// Stuck returns the real servers with stuck handshakes. The result is valid until the next round.
func (w *Watcher) Stuck() map[table.Pair]Stuck {
	stuck := w.judge.first.stuck
	maps.DeleteFunc(stuck, func(_ table.Pair, s Stuck) bool { return w.last.Sub(s.last) > stuckMemory })
	return stuck
}
