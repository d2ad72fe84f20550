package relay

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/kernel/counters"
	"github.com/ipvsd/ipvsd/director/table"
)

// The master sends a message when it is full or 2 s old. Its size is fixed while the master runs, and small messages
// cost too much at high rates. So the relay fills the message with markers: it gives the backup a few connections from
// the loopback address to its port 0, and sends each a reset. IPVS drops the packet and reports the connection as closed.
// A marker that arrives also shows that all earlier records have arrived.
const (
	recordsPerMessage = 40
	messageSize       = headerSize + recordsPerMessage*minRecord

	kernelDelay = 3 * time.Second // after which the master has sent a record by itself
	markerLife  = 2 * time.Second // of a connection that has had no reset

	busyInterval  = 10 * time.Millisecond  // the least between pushes
	slowInterval  = 40 * time.Millisecond  // the most between pushes while connections begin
	quietInterval = 100 * time.Millisecond // between looks at the counters while none begin
	fullInterval  = 500 * time.Millisecond // the same while they fill the messages
	handshakeTime = time.Second            // a connection is reported at the end of its handshake

	// A push costs the same for one connection as for many. So it waits while the death of this machine would take only
	// so many young connections with it: those since the last push, and those that the master holds back after it.
	maxYoung  = 3
	sendDelay = 20 * time.Millisecond // IPVS_SYNC_SEND_DELAY
	rateSpan  = 200 * time.Millisecond
)

// pusher has the state that Flush, push and read share. Each Flush has a number, and the first marker has a port for it.
type pusher struct {
	wake            worker.Signal
	wanted, flushed atomic.Uint64
	unanswered      atomic.Int64 // the time of the pushes since a marker arrived
}

func flushPort(number uint64) uint16 { return uint16(1000 + number%60_000) }

func (p *pusher) arrived(port uint16) {
	p.unanswered.Store(0)
	if number := p.wanted.Load(); port == flushPort(number) {
		p.flushed.Store(number)
	}
}

// request asks for a marker, and returns its number.
func (p *pusher) request() uint64 {
	number := p.wanted.Add(1)
	p.wake.Set()
	return number
}

// Flush returns when Read has got all that the kernel has reported until now. That takes up to 3 s if markers fail.
func (r *Relay) Flush(ctx context.Context) {
	number := r.pusher.request()
	ctx, cancel := context.WithTimeout(ctx, kernelDelay)
	defer cancel()
	for r.pusher.flushed.Load() < number && r.sockets.Load() != nil && worker.Sleep(ctx, busyInterval/2) {
	}
}

// push sends markers while connections begin too slowly to fill messages, and for Flush. The backup needs a moment to
// make their connections, so each push resets those of the last one.
func (r *Relay) push(ctx context.Context, so *sockets, family table.Family) {
	m, err := newMarkers(family)
	if r.note(&r.unpushed, err); err != nil {
		return
	}
	defer m.close()
	var meter counters.Meter
	defer meter.Close()
	p := &r.pusher
	var demand demand
	var plantedAt time.Time
	timer := time.NewTimer(quietInterval)
	for pause := quietInterval; ; {
		timer.Reset(pause)
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		case <-timer.C:
		}
		failing := p.unanswered.Load() > int64(kernelDelay)
		if !failing {
			r.note(&r.unpushed, nil)
		}
		var due bool
		if pause = checkInterval; r.Serves() {
			now := time.Now()
			_ = meter.Read(now) // without IPVS, there is no traffic
			due, pause = demand.next(now, meter.Total)
		}
		if failing || p.flushed.Load() < p.wanted.Load() {
			due, pause = true, busyInterval
		}
		if !due {
			continue
		}
		if time.Since(plantedAt) < markerLife/2 {
			p.unanswered.Add(int64(pause))
			m.reset()
		} else {
			demand.owed, pause = true, busyInterval
		}
		plantedAt = time.Now()
		if so.writeRecords(m.next(flushPort(p.wanted.Load()))) != nil { // check reports why
			plantedAt, pause = time.Time{}, quietInterval
		} else if failing {
			r.note(&r.unpushed, errUnanswered)
			pause = quietInterval
		}
	}
}

var errUnanswered = errors.New("messages from the kernel's IPVS sync daemon (master) come late or not at all; " +
	"let the firewall accept all packets on the interface lo")

// demand decides by the kernel's counters when markers are needed.
type demand struct {
	last  counters.Traffic
	at    time.Time
	until time.Time // of the handshakes
	owed  bool      // a record may wait although no packet has come since
	rate  float64   // connections a second, as a moving average
}

func (d *demand) next(now time.Time, t counters.Traffic) (due bool, pause time.Duration) {
	begun, moved, span := t.Connections-d.last.Connections, t.Packets != d.last.Packets, now.Sub(d.at)
	owed := d.owed
	d.last, d.at = t, now
	d.rate = (d.rate*rateSpan.Seconds() + float64(begun)) / (rateSpan + span).Seconds()
	if begun > 0 {
		d.until = now.Add(handshakeTime)
	}
	fills := begun > recordsPerMessage*uint64(max(span/busyInterval, 1))
	switch d.owed = fills; {
	case fills:
		return false, fullInterval
	case now.After(d.until):
		return false, quietInterval
	}
	if begun >= maxYoung { // a burst, which the average doesn't show yet
		return true, busyInterval
	}
	return owed || moved || begun > 0, d.interval()
}

// interval returns the time until the next push at the present rate.
func (d *demand) interval() time.Duration {
	allowed := time.Duration(maxYoung/max(d.rate, 1)*float64(time.Second)) - sendDelay
	return min(max(allowed, busyInterval), slowInterval)
}
