package checker

import (
	"math/bits"
	"time"
)

// tick is the time resolution of the schedule. Entries of the same tick are processed
// together, which saves wake-ups.
const tick = 10 * time.Millisecond

// slots is the number of slots of a wheel. One rotation takes slots × tick = 10.24 s.
// Entries that are due later stay in their slot for more rotations.
const slots = 1 << 10

// wheel is a hashed timing wheel. Adding, removing and firing an entry cost the same with
// ten entries as with a hundred thousand. It counts ticks and does not read the clock.
type wheel struct {
	now  int64 // last processed tick
	slot [slots]*entry
	used [slots / 64]uint64 // one bit for each slot that is not empty
}

type entry struct {
	job        *sharedCheck
	run        *asyncRun // not nil: the entry is the deadline of this run, not a start of job
	due        int64     // tick at which the check is due
	in         bool
	prev, next *entry
}

// add adds e at the tick due, or at the next tick if due has passed.
func (w *wheel) add(e *entry, due int64) {
	e.due = max(due, w.now+1)
	i := e.due & (slots - 1)
	e.in, e.prev, e.next = true, nil, w.slot[i]
	if e.next != nil {
		e.next.prev = e
	}
	w.slot[i] = e
	w.used[i/64] |= 1 << (i % 64)
}

// remove removes e if it is in the wheel.
func (w *wheel) remove(e *entry) {
	if !e.in {
		return
	}
	i := e.due & (slots - 1)
	if e.prev != nil {
		e.prev.next = e.next
	} else {
		w.slot[i] = e.next
	}
	if e.next != nil {
		e.next.prev = e.prev
	}
	if w.slot[i] == nil {
		w.used[i/64] &^= 1 << (i % 64)
	}
	e.in, e.prev, e.next = false, nil, nil
}

// advance processes all ticks up to and including to. It removes the entries that are due
// and appends them to due.
func (w *wheel) advance(to int64, due []*entry) []*entry {
	for t := max(w.now+1, to-slots+1); t <= to; t++ {
		for e := w.slot[t&(slots-1)]; e != nil; {
			next := e.next
			if e.due <= to {
				w.remove(e)
				due = append(due, e)
			}
			e = next
		}
	}
	w.now = max(w.now, to)
	return due
}

// next returns the first tick after w.now whose slot is not empty.
func (w *wheel) next() (int64, bool) {
	start := w.now + 1
	for n := int64(0); n < slots; {
		i := (start + n) & (slots - 1)
		if word := w.used[i/64] >> (i % 64); word != 0 {
			return start + n + int64(bits.TrailingZeros64(word)), true
		}
		n += 64 - i%64
	}
	return 0, false
}
