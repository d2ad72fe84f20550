package movecheck

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/clients/served"
)

const (
	receiveEvery = 10 * time.Millisecond
	watchLingers = time.Second // after its last use
)

// watch sees the new clients of this machine while somebody asks for them. All groups share it.
type watch struct {
	owner *worker.Worker
	users atomic.Int32

	attempts    *served.Attempts // nil: closed
	began, used time.Time
}

func (w *watch) run(ctx context.Context) {
	if !w.owner.Start(ctx) {
		return
	}
	defer w.owner.End()
	defer w.close()
	for {
		var tick <-chan time.Time
		if w.attempts != nil {
			tick = time.After(receiveEvery)
		}
		select {
		case <-ctx.Done():
			return
		case call := <-w.owner.Calls():
			call()
		case now := <-tick:
			w.attempts.Receive(now)
			if w.users.Load() == 0 && now.Sub(w.used) > watchLingers {
				w.close()
			}
		}
	}
}

func (w *watch) close() {
	if w.attempts != nil {
		w.attempts.Close()
		w.attempts = nil
	}
}

// keep keeps the watch open, once it is, until release is called.
func (w *watch) keep() (release func()) {
	w.users.Add(1)
	return func() { w.users.Add(-1) }
}

// do opens the watch if necessary, and calls f with what it has seen until now. It returns only after f has.
func (w *watch) do(ctx context.Context, f func(*served.Attempts)) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return w.owner.Do(context.WithoutCancel(ctx), func() (err error) {
		w.used = time.Now()
		if w.attempts == nil {
			if w.attempts, err = served.WatchAttempts(); err != nil {
				return err
			}
			w.began = w.used
		}
		w.attempts.Receive(w.used)
		f(w.attempts)
		return nil
	})
}

// count counts the clients between two times, as far as the watch was open. After an error, it has seen none.
func (w *watch) count(ctx context.Context, s subject, from, to time.Time) (period, error) {
	p := period{Each: make([]tally, len(s.Destinations))}
	err := w.do(ctx, func(a *served.Attempts) {
		if from.Before(w.began) {
			from = w.began
		}
		p = s.count(a.List, from, to, time.Now())
		p.Share = a.Share
	})
	return p, err
}
