package worker

import (
	"errors"
	"sync"
	"time"
)

// ErrHangs means that a function of a Task has not returned in time.
var ErrHangs = errors.New("the disk does not respond")

const (
	// DiskWait is the time in which a healthy disk usually writes a small file. A loop can spare it.
	DiskWait = 50 * time.Millisecond

	hangsAfter = 5 * time.Second
)

// Task runs functions that may hang, such as those that use a disk, for a caller that must not. It runs one at
// a time, in a goroutine of its own. Of the functions that wait for their turn, only the latest runs.
//
// The zero value is ready for use. A nil Task runs each function on the caller's goroutine.
type Task struct {
	mu    sync.Mutex
	next  func() error
	began time.Time     // of the function that runs
	idle  chan struct{} // closed when the goroutine ends; nil: there is none
	err   error         // of the last function that returned
}

// Do starts f, waits for at most limit, and returns Err. While an earlier function still runs, it doesn't wait at all.
func (t *Task) Do(limit time.Duration, f func() error) error {
	if t == nil {
		return f()
	}
	t.mu.Lock()
	t.next = f
	busy := t.idle != nil
	if !busy {
		t.idle, t.began = make(chan struct{}), time.Now()
		go t.run()
	}
	t.mu.Unlock()
	if !busy {
		_ = t.Wait(limit) // a slow function has not failed
	}
	return t.Err()
}

func (t *Task) run() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.next != nil {
		f := t.next
		t.next, t.began = nil, time.Now()
		t.mu.Unlock()
		err := f()
		t.mu.Lock()
		t.err = err
	}
	close(t.idle)
	t.idle = nil
}

// Wait waits until no function runs, and returns the error of the last one. After limit, it returns ErrHangs.
func (t *Task) Wait(limit time.Duration) error {
	t.mu.Lock()
	idle := t.idle
	t.mu.Unlock()
	if idle != nil {
		select {
		case <-idle:
		case <-time.After(limit):
			return ErrHangs
		}
	}
	return t.Err()
}

// Err returns the error of the last function that returned, or ErrHangs if one has been running for some seconds.
func (t *Task) Err() error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.idle != nil && time.Since(t.began) >= hangsAfter {
		return ErrHangs
	}
	return t.err
}
