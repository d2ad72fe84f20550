// Package worker has what all background tasks share: Retry repeats a task after an error, with a pause; others wake
// the goroutine that owns some state, call functions on it, and check that it still runs. It is not only for the cluster.
//   - task.go: functions that may hang; side_job.go: work whose panic must not end the process
//   - duty.go: work whose failure the status shows; interrupt.go: ends a command that hangs after a signal
package worker

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Signal wakes the goroutine that receives from it. Create it with NewSignal.
type Signal chan struct{}

// NewSignal returns a Signal that is not set.
func NewSignal() Signal { return make(Signal, 1) }

// Set wakes the receiver, now or when it next receives. It never blocks. Several
// calls before that wake it once.
func (s Signal) Set() {
	select {
	case s <- struct{}{}:
	default:
	}
}

const retryPause = time.Second

// Retry runs f again and again until ctx ends. After an error, it calls failed with
// the error and pauses.
func Retry(ctx context.Context, f func(context.Context) error, failed func(error)) {
	for ctx.Err() == nil {
		err := f(ctx)
		if err == nil || ctx.Err() != nil {
			continue
		}
		failed(err)
		Sleep(ctx, retryPause)
	}
}

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// ForEach calls f in a goroutine of its own for each item that list returns. When
// changed is set, it calls list again, starts what is new and ends the contexts of
// what is gone. It returns when ctx and all calls of f have ended.
func ForEach[T comparable](ctx context.Context, changed Signal, list func() []T, f func(context.Context, T)) {
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // otherwise a panic would wait forever
	stops := make(map[T]context.CancelFunc)
	for {
		items := list()
		for item, stop := range stops {
			if !slices.Contains(items, item) {
				stop()
				delete(stops, item)
			}
		}
		for _, item := range items {
			if stops[item] == nil {
				ctx, stop := context.WithCancel(ctx)
				stops[item] = stop
				calls.Go(func() { f(ctx, item) })
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// Worker calls functions on the goroutine that owns some state. Create it with
// New. The owner calls Start, then receives from Calls and calls what it
// receives, and at last calls End.
type Worker struct {
	owned chan struct{} // holds a value while a goroutine owns the state
	calls chan func()
}

// New returns a Worker whose state no goroutine owns.
func New() *Worker { return &Worker{owned: make(chan struct{}, 1), calls: make(chan func())} }

// Start makes the calling goroutine the owner. If there is another one, it waits
// for its end. It returns false if ctx ends first.
func (w *Worker) Start(ctx context.Context) bool {
	select {
	case w.owned <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// End ends the ownership.
func (w *Worker) End() { <-w.owned }

// Calls returns the channel of the functions that the owner has to call.
func (w *Worker) Calls() <-chan func() { return w.calls }

// Do calls f on the owner's goroutine, or on the caller's if there is no owner,
// and returns its error. If ctx ends first, Do returns the error of ctx; f may
// then still be running. The owner itself must not call Do.
func (w *Worker) Do(ctx context.Context, f func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	done := make(chan error, 1)
	select {
	case w.calls <- func() { done <- f() }:
	case w.owned <- struct{}{}:
		defer w.End()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Ping returns nil once the owner has responded, or if there is none. It is for
// watchdogs.
func (w *Worker) Ping(ctx context.Context) error {
	return w.Do(ctx, func() error { return nil })
}
