// Package conntrack reads and writes the kernel's connection tracking table.
//   - entries.go: its entries; messages.go, socket.go: their way by netlink
//   - conntrack.go, counters.go: whether the kernel drops new connections because the table is full
//
// A table at its limit proves nothing: the kernel makes room by evicting an unanswered flow, and drops a packet only if
// it finds none nearby. Source: __nf_conntrack_alloc in net/netfilter/nf_conntrack_core.c of the kernel (6.1).
package conntrack

import (
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/firewall"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const (
	recent    = 15 * time.Second       // under load, the kernel frees some entries again and again
	readPause = 100 * time.Millisecond // thousands of health checks may fail in a second
	maxAge    = 15 * time.Minute       // of the reading before; longer than the doctor's interval
	manyDrops = 0.1                    // of the connections that find the table full; fewer don't explain a failed check
)

// Drops reads the kernel only when it is asked, and its first reading finds no drops.
// The zero value is ready, and safe for concurrent use.
type Drops struct {
	mu     sync.Mutex
	read   time.Time
	last   counters
	lastAt time.Time

	// When each was last seen.
	full, some, many time.Time
}

// Lately reports whether the kernel has dropped a connection in the last seconds.
func (d *Drops) Lately() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.update(isFull, readCounters)
	return time.Since(d.some) < recent
}

// ManySince reports whether the kernel has dropped so many connections that one from this time may well be among them.
func (d *Drops) ManySince(began time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.update(isFull, readCounters)
	return began.Before(d.many.Add(readPause))
}

func (d *Drops) update(isFull func() bool, read func() (counters, error)) {
	if time.Since(d.read) < readPause {
		return
	}
	d.read = time.Now()
	if isFull() {
		d.full = d.read
	}
	now, err := read()
	if err != nil {
		return // what can't be measured doesn't count
	}
	dropped := float64(now.dropped - d.last.dropped)
	admitted := float64(now.admitted - d.last.admitted)
	undated := time.Since(d.lastAt) > maxAge
	d.last = now
	d.lastAt = d.read
	if undated {
		return // the drops may be from months ago
	}
	if time.Since(d.full) >= recent {
		return // the counter of drops has other causes, too
	}
	if dropped > 0 {
		d.some = d.read
	}
	if dropped > manyDrops*(dropped+admitted) {
		d.many = d.read
	}
}

func isFull() bool { return firewall.TrackingIsFull(host.ProcSys) }
