// Package event keeps the journal: events on this director, such as health check verdicts and changes in the kernel,
// with their causes. The callers decide what is recorded; only the entry that the last run ended without a stop, or
// that entries were lost, is made here, in journal.go.
//
// Recording an event never blocks. The goroutine of Journal.Run numbers, publishes and writes the events. Readers use
// an immutable snapshot.
//
// On disk, the journal is a ring of two JSON files with one event per line. When the newer file is full, it replaces
// the older one. Each event is written at once, so a killed process loses none, and synced to disk once a second.
//   - event.go: the kinds of events, and how many changes or kernel steps one lists; select_events.go: which events
//     match a search
//   - journal.go: how many events are kept in memory; disk.go: the size and the rights of the files
package event

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// Limits of the ring in memory.
const (
	Capacity = 10000    // events in memory, about as many as fit into DefaultSize
	memory   = 16 << 20 // bytes in memory, a limit for long events

	maxQueued = Capacity // events that wait for Run; further ones are counted and dropped
)

// syncEvery is the interval between disk syncs. A power failure loses at most
// the events of this time.
const syncEvery = time.Second

// Options configures a Journal.
type Options struct {
	Dir  string       // directory of the files; "": keep events in memory only
	Size int64        // bytes on disk; 0: DefaultSize
	Log  *slog.Logger // required

	After uint64 // an empty journal numbers its events from After+1
}

// Journal is the ring of events. New creates it, Run operates it. A nil Journal
// discards all events.
type Journal struct {
	log    *slog.Logger
	after  uint64
	disk   disk                    // used only by Run
	failed bool                    // the last write did; used only by Run
	bytes  int                     // size of the events in now; used only by Run
	now    atomic.Pointer[[]Event] // sorted by Seq; a published list is immutable
	wake   worker.Signal

	mu      sync.Mutex
	queue   []Event
	dropped int
	readers []worker.Signal
}

// New returns a journal that is empty until Run has read the files.
func New(o Options) *Journal {
	if o.Size <= 0 {
		o.Size = DefaultSize
	}
	j := &Journal{log: o.Log, after: o.After, disk: disk{dir: o.Dir, size: o.Size}, wake: worker.NewSignal()}
	j.now.Store(&[]Event{})
	return j
}

// Record queues events for Run, which numbers them. Events without a time get
// the current time. Record never blocks: if too many events are queued, it
// drops the rest, and a later event contains the number of dropped ones.
func (j *Journal) Record(entries ...Event) {
	if j == nil || len(entries) == 0 {
		return
	}
	now := time.Now()
	j.mu.Lock()
	room := min(len(entries), maxQueued-len(j.queue))
	for _, e := range entries[:room] {
		if e.Time.IsZero() {
			e.Time = now
		}
		j.queue = append(j.queue, e.truncate())
	}
	j.dropped += len(entries) - room
	j.mu.Unlock()
	j.wake.Set()
}

// Run operates the ring until ctx ends, then writes the remaining events and
// returns nil. If the disk is full or fails, Run logs the error once and keeps
// events in memory.
func (j *Journal) Run(ctx context.Context) error {
	j.load()
	var due <-chan time.Time // nil: nothing to sync or retry
	for {
		j.process()
		if due == nil && (j.disk.dirty || len(j.disk.backlog) > 0) {
			due = time.After(syncEvery)
		}
		select {
		case <-ctx.Done():
			j.process()
			j.flush()
			return nil
		case <-j.wake:
		case <-due:
			due = nil
			j.flush()
		}
	}
}

// load reads the files. If the previous run did not record its stop, load adds
// an event for that.
func (j *Journal) load() {
	if j.disk.dir == "" {
		return
	}
	list, skipped, err := Read(j.disk.dir)
	j.reportError(err)
	if skipped > 0 {
		j.log.Warn("unreadable lines in the event journal skipped", "dir", j.disk.dir, "lines", skipped)
	}
	if len(list) == 0 {
		return
	}
	if last := list[len(list)-1]; last.Kind != Daemon || last.After != Stopped {
		const text = "the director ended some time after this without logging a shutdown: it was killed, or the machine went down."
		list = append(list, Event{Seq: last.Seq + 1, Time: last.Time, Kind: Daemon, After: Lost, Text: text})
		j.write(list[len(list)-1:])
	}
	j.publish(list, list)
}

func (j *Journal) process() {
	j.mu.Lock()
	news, dropped := j.queue, j.dropped
	j.queue, j.dropped = nil, 0
	j.mu.Unlock()
	if dropped > 0 {
		text := fmt.Sprintf("too many events at once: %d are missing from the event journal.", dropped)
		news = append(news, Event{Time: time.Now(), Kind: Daemon, After: Lost, Text: text})
	}
	if len(news) == 0 {
		return
	}
	for i := range news {
		news[i].Seq = cmp.Or(j.Last(), j.after) + uint64(i) + 1
	}
	// Appending to the shared array is safe: each reader sees only the length that
	// was published to it.
	j.publish(append(*j.now.Load(), news...), news)
	j.write(news)
}

// publish makes list, which ends with news, visible to readers. If there are too many
// events, it keeps the latest ones that fit into half of the memory limit.
func (j *Journal) publish(list, news []Event) {
	for i := range news {
		j.bytes += news[i].size()
	}
	if len(list) > Capacity+Capacity/4 || j.bytes > memory {
		first := len(list)
		for j.bytes = 0; first > 0 && len(list)-first < Capacity && j.bytes+list[first-1].size() <= memory/2; first-- {
			j.bytes += list[first-1].size()
		}
		list = slices.Clone(list[first:])
	}
	j.now.Store(&list)
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, c := range j.readers {
		c.Set()
	}
}

// write writes events to the kernel. It doesn't clear an earlier error, because
// a later sync to disk can still fail; only flush does.
func (j *Journal) write(list []Event) {
	if err := j.disk.append(list); err != nil {
		j.reportError(err)
	}
}

func (j *Journal) flush() { j.reportError(j.disk.flush()) }

// reportError logs an error once, and logs again when it is resolved.
func (j *Journal) reportError(err error) {
	worker.Duty("journal").Report(err)
	failed := j.failed
	j.failed = err != nil
	switch {
	case err != nil && !failed:
		const text = "cannot write the event journal to disk, keeping events in memory"
		j.log.Error(text, "err", err)
		j.Record(Event{Kind: Daemon, After: WriteFailed, Cause: err.Error(), Text: fmt.Sprintf("%s: %v.", text, err)})
	case err == nil && failed:
		j.log.Info("the event journal is written to disk again")
	}
}

// Since returns the events with a number above seq, oldest first, and at most
// limit of them (0: all). A reader that continues from the last number it
// received misses no event that the ring still holds. The result is shared and
// must not be changed.
func (j *Journal) Since(seq uint64, limit int) []Event {
	if j == nil {
		return nil
	}
	list := *j.now.Load()
	if len(list) == 0 || seq >= list[len(list)-1].Seq {
		return nil
	}
	from, _ := slices.BinarySearchFunc(list, seq+1, func(e Event, seq uint64) int { return cmp.Compare(e.Seq, seq) })
	list = list[from:]
	if limit > 0 && len(list) > limit {
		list = list[:limit]
	}
	return slices.Clip(list) // Run appends to the same array
}

// Last returns the number of the newest event, or 0 if there is none.
func (j *Journal) Last() uint64 {
	if j == nil {
		return 0
	}
	list := *j.now.Load()
	if len(list) == 0 {
		return 0
	}
	return list[len(list)-1].Seq
}

// Wake returns a channel that receives a value when there are events newer than
// the last result of Since. Each call creates a channel for one more reader,
// which exists as long as the journal.
func (j *Journal) Wake() <-chan struct{} {
	if j == nil {
		return nil
	}
	c := worker.NewSignal()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.readers = append(j.readers, c)
	return c
}
