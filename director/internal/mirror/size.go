package mirror

import (
	"context"
	"maps"
	"math"
	"runtime/debug"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/internal/conns"
)

const (
	sweepInterval = 15     // seconds
	fewEntries    = 10_000 // their memory doesn't matter
	entryBytes    = 150    // in a map that has just grown; a tail takes less
	memoryShare   = 0.4    // of Go's memory limit. The rest is for repairs, garbage and the director

	// restTime is for how long a discarded copy must stay small before the kernel's list is read again. It is the default
	// of tcp_timeout, for which the entries of ended connections add up.
	restTime = 15 * time.Minute
)

// capacity follows Go's memory limit, which the daemon keeps below that of its control group.
func capacity() int {
	return int(min(memoryShare*float64(debug.SetMemoryLimit(-1))/entryBytes, math.MaxInt32))
}

// TooLarge reports whether the kernel has more entries than this process has memory for. Send fails then.
func (t *Table) TooLarge() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.tooLarge
}

// discard forgets a copy that has grown too much. It would soon do so again, and reading the kernel's list each time
// could keep a processor busy. So for a while, the list is read only when a table is wanted. discard needs t.mu.
func (t *Table) discard() {
	t.discarded = true
	if !t.isFilled() {
		close(t.filled)
	}
	t.forget()
}

func (t *Table) isDiscarded() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.discarded
}

func (t *Table) kernelEntries(ctx context.Context) (int, error) {
	size, err := conns.ReadSize(ctx, t.Kernel)
	return int(size.Entries), err
}

// limitSize keeps the copy near the size of the kernel's table, until ctx ends. The kernel reports a connection only
// at a packet of its client. So one that the server has reset would stay here for tcp_timeout.
func (t *Table) limitSize(ctx context.Context, kernelEntries func(context.Context) (int, error)) {
	for ok := true; ok; ok = worker.Sleep(ctx, sweepInterval*time.Second) {
		t.mu.Lock()
		t.capacity = capacity()
		t.mu.Unlock()
		if living := t.sweep(); living > fewEntries || t.isDiscarded() {
			t.compareSize(ctx, living, kernelEntries)
		}
		if t.shrink() {
			debug.FreeOSMemory()
		}
	}
}

// sweep removes the entries that have expired, and returns how many the kernel should still have.
func (t *Table) sweep() (living int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	for hash, e := range t.entries {
		switch left := e.left(now); {
		case left >= 0:
			living++
		case left < -sweepInterval: // the kernel's timers are late, too
			t.remove(hash)
		}
	}
	return living
}

// compareSize counts twice, because the kernel leaves out the entries of a real server while the director reorders it.
func (t *Table) compareSize(ctx context.Context, living int, kernelEntries func(context.Context) (int, error)) {
	inKernel := 0
	for range 2 {
		n, err := kernelEntries(ctx)
		if err != nil || !worker.Sleep(ctx, time.Second/2) {
			return // Count reports a kernel that can't be read
		}
		inKernel = max(inKernel, n)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tooLarge = inKernel > t.capacity
	if t.tooLarge || living > inKernel*3/2+fewEntries {
		t.discard()
	}
}

// shrink replaces maps that are half empty, because Go's keep their memory. It reports whether it did.
func (t *Table) shrink() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peak < 2*len(t.entries)+fewEntries {
		return false
	}
	t.entries = maps.Collect(maps.All(t.entries))
	t.tails = maps.Collect(maps.All(t.tails))
	t.peak = len(t.entries)
	return true
}
