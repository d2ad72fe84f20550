package mirror

import (
	"cmp"
	"context"
	"errors"
	"math"

	"github.com/ipvsd/ipvsd/director/connsync/compare"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
)

const (
	entriesPerLock = 1024 // a Reader copies so many entries while records wait

	// reportPause is the seconds for which packets can renew an entry without a record: sync_refresh_period.
	reportPause = 10
)

var errGap = errors.New("connection sync has missed some connections")

// Reader is a conns.Source. It prefers the kernel's list, because the kernel reports no handshake, no reset of a server
// and no cut. If the list is too slow, the other entries come from the mirror.
//
// A mirror with a gap only adds to the list, and the error of the list stays.
type Reader struct {
	Table      *Table
	Kernel     conns.Source
	ReportsAll func() bool // whether the kernel reports every connection now
}

// List implements conns.Source. It tries the kernel's list at any size, for the handshakes.
func (r Reader) List(ctx context.Context) conns.Entries {
	return r.read(ctx, r.Kernel.List(ctx), math.MaxInt, conns.ErrApproximate)
}

// Whole implements conns.Source. It reads a long list only if the master's messages were interrupted.
func (r Reader) Whole(ctx context.Context) conns.Entries {
	return r.read(ctx, r.Kernel.Whole(ctx), compare.LargeTable, nil)
}

// HasFallback implements conns.Source. The mirror can't stand in for the list unless the kernel reports to it.
func (r Reader) HasFallback() bool { return r.ReportsAll() }

// read yields a list of the kernel, and if that fails, the other entries of the mirror.
// If the mirror has no gap, fromMirror replaces the error of the list.
func (r Reader) read(ctx context.Context, list conns.Entries, tooLong int, fromMirror error) conns.Entries {
	return func(yield func(conns.Entry, error) bool) {
		before := r.completeness()
		listed := map[uint64]bool{}
		var failure error
		for e, err := range r.shorten(ctx, list, before.cause, tooLong) {
			if failure = err; err != nil {
				break
			}
			c, _ := records.ConnOf(e) // the addresses are enough
			listed[r.Table.hash(c.Key())] = true
			if !yield(e, nil) {
				return
			}
		}
		if failure == nil {
			return
		}
		r.Table.Backup.Flush(ctx)
		unflushed := ctx.Err()
		for hash, e := range r.Table.reported {
			if !listed[hash] && !yield(e, nil) {
				return
			}
		}
		switch {
		case before.cause != noGap:
		case r.completeness() != before:
			failure = errGap
		default:
			failure = cmp.Or(unflushed, fromMirror)
		}
		if failure != nil {
			yield(conns.Entry{}, failure)
		}
	}
}

// shorten makes a list fail at once if it has tooLong entries, and early if it can't end before ctx does.
// With a gap, each entry of the list counts. But traffic must not cause the reading of a long one.
func (r Reader) shorten(ctx context.Context, list conns.Entries, c cause, tooLong int) conns.Entries {
	if c == interrupted {
		return list
	}
	size, _ := r.Table.machine.countEntries(ctx) // after an error it is too small, so the list gets more time
	switch {
	case size >= tooLong:
		return func(yield func(conns.Entry, error) bool) { yield(conns.Entry{}, conns.ErrTooSlow) }
	case c == noGap:
		return conns.Paced(ctx, list, size)
	}
	return list
}

// completeness changes with each gap, also with one that has closed again.
type completeness struct {
	cause cause
	since Generation
}

func (r Reader) completeness() completeness {
	least := noGap
	if !r.ReportsAll() {
		least = interrupted
	}
	t := r.Table
	t.mu.Lock()
	defer t.mu.Unlock()
	return completeness{max(t.gap.cause, least), t.gap.since}
}

// reported yields the entries that the kernel may still have. It doesn't hold t.mu while it yields.
// It leaves out the handshakes that a table or a planned move has brought, because no record tells their end.
func (t *Table) reported(yield func(hash uint64, e conns.Entry) bool) {
	var record []byte
	for part := range t.parts {
		now := t.now()
		for _, s := range part {
			record = append(append(record[:0], s.entry.head[:]...), s.tail...)
			c, plain := records.Parse(record)
			left := s.entry.left(now)
			if c.HalfOpen() || left < -reportPause {
				continue
			}
			e := c.Entry()
			e.Left, e.Engine = max(left, 0), c.Template && !plain
			if !yield(s.hash, e) {
				return
			}
		}
	}
}

// stored is a copy of all that the table has for an entry.
type stored struct {
	hash  uint64
	entry entry
	tail  string
}

// parts yields copies of all entries, and releases t.mu meanwhile. Each part overwrites the last one.
// It ends early if the table is forgotten.
func (t *Table) parts(yield func([]stored) bool) {
	part := make([]stored, 0, entriesPerLock)
	yieldUnlocked := func() bool {
		t.mu.Unlock() // the store may change while it is walked
		defer t.mu.Lock()
		return yield(part)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	walked := t.entries
	for hash, e := range walked.all {
		if part = append(part, stored{hash, e, t.tails[hash]}); len(part) < entriesPerLock {
			continue
		}
		if !yieldUnlocked() || t.entries != walked {
			return
		}
		part = part[:0]
	}
	yieldUnlocked()
}
