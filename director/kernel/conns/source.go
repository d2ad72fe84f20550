package conns

import (
	"context"
	"errors"
	"time"
)

// Source has the entries of the connection table. It is the kernel's list, or with connection sync a mirror.Reader.
// Both methods stop reading the kernel's list when ctx ends. They may repeat an entry, but Whole repeats no handshake.
type Source interface {
	// List has the entries in all states. It may skip some while others expire.
	List(ctx context.Context) Entries

	// Whole has every established connection, UDP flow and template, unless it ends with an error.
	// It may lack other entries, and may have connections that have ended.
	Whole(ctx context.Context) Entries

	// HasFallback reports whether other entries follow a list that is too slow. Paced would cut them off.
	HasFallback() bool
}

// ErrApproximate ends a List that has only what Whole promises.
var ErrApproximate = errors.New("the entries are those that the kernel has reported for connection sync")

// ErrTooSlow ends a list that can't be read in time.
var ErrTooSlow = errors.New("the kernel's list of connections is too long for the time limit")

// Kernel is the Source that reads the kernel's list.
type Kernel struct{}

// List implements Source.
func (Kernel) List(ctx context.Context) Entries { return List(ctx) }

// HasFallback implements Source.
func (Kernel) HasFallback() bool { return false }

// Whole implements Source.
func (Kernel) Whole(ctx context.Context) Entries {
	return func(yield func(Entry, error) bool) {
		for page, err := range Pages(ctx) {
			if err != nil {
				yield(Entry{}, err)
				return
			}
			for _, e := range page {
				if !yield(e, nil) {
					return
				}
			}
		}
	}
}

// minShare is the share of a time limit for which Paced reads in any case, so that a short stall decides nothing.
const minShare = 0.2

// Paced ends a list of size entries with ErrTooSlow as soon as it is too slow to end before the deadline of ctx.
// No page of the kernel is faster than the first ones, so a list that falls behind an even pace stays behind.
func Paced(ctx context.Context, list Entries, size int) Entries {
	deadline, limited := ctx.Deadline()
	if !limited {
		return list
	}
	return func(yield func(Entry, error) bool) {
		began, read := time.Now(), 0
		for e, err := range list {
			if !yield(e, err) || err != nil {
				return
			}
			read++
			used := time.Since(began).Seconds() / deadline.Sub(began).Seconds()
			if used > minShare && float64(read) < used*float64(size) {
				yield(Entry{}, ErrTooSlow)
				return
			}
		}
	}
}
