package syncd

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// Intervals of the loop.
const (
	resyncInterval = 10 * time.Second       // between reads of the kernel if there is no event
	backoffMin     = time.Second            // after an error; doubles up to resyncInterval
	eventDelay     = 250 * time.Millisecond // minimum time between reads, because events come in bursts
)

// Delay is the maximum time until the standby knows a new connection. The
// kernel sends a buffer that isn't full when it is 2 s old and checks this once
// per second, which results in 2.0 to 3.0 s; the rest is a reserve for a busy
// machine. Younger connections don't survive a failover, unless sloppy_tcp and
// the scheduler allow it; see ForSync in package sysctl.
const Delay = 3500 * time.Millisecond

// Kernel is the interface to the kernel. Linux is the real implementation.
type Kernel interface {
	// Read returns the state of the kernel.
	Read() (Have, error)
	// Do performs one step. The error is ErrExist if a Start finds a running daemon
	// of the role, and ErrNotRunning if a Stop finds none.
	Do(Step) error
	// Watch calls wake once it receives events, and then whenever an interface or
	// address may have changed. It returns nil when ctx ends.
	Watch(ctx context.Context, wake func()) error
}

// The errors of Kernel.Do.
var (
	ErrExist      = errors.New("a sync daemon of this role is already running")
	ErrNotRunning = errors.New("no such sync daemon")
)

// Keeper keeps the wanted daemons running. Create it with New.
type Keeper struct {
	log     *slog.Logger
	sys     Kernel
	event   worker.Signal // an interface changed
	worker  *worker.Worker
	changed func()

	mu       sync.Mutex
	snapshot Status

	loop loop // used only by the owner of worker
}

// Status is the state of the daemons.
type Status struct {
	Running  []Daemon // the running daemons according to the kernel, including those of other programs
	Problems []string // the reasons why connections are not synchronized
}

// New returns a Keeper for the network namespace of the process. It does
// nothing until Run is called. It calls changed, which must not block, when the result
// of Snapshot has changed.
func New(log *slog.Logger, sys Kernel, changed func()) *Keeper {
	return &Keeper{log: log, sys: sys, changed: changed, event: worker.NewSignal(), worker: worker.New()}
}

// Wake makes the Keeper read the kernel soon. It never blocks.
func (k *Keeper) Wake() { k.event.Set() }

// Snapshot returns the status at the last check.
func (k *Keeper) Snapshot() Status {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.snapshot
	s.Running, s.Problems = slices.Clone(s.Running), slices.Clone(s.Problems)
	return s
}

// Run keeps the wanted daemons running until ctx ends, and doesn't stop them then. Only one Run may be active at a time.
func (k *Keeper) Run(ctx context.Context, want Want) {
	if !k.worker.Start(ctx) {
		return
	}
	defer k.worker.End()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tasks.Go(func() {
		worker.Retry(ctx, func(ctx context.Context) error { return k.sys.Watch(ctx, k.event.Set) }, func(err error) {
			k.log.Warn("listening for interface changes failed, trying again", "err", err)
		})
	})

	k.loop.want, k.loop.settled, k.loop.due = want, false, time.Now()
	for ctx.Err() == nil {
		k.turn(time.Now())
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(k.loop.due)):
		case <-k.event:
			k.loop.by(k.loop.looked.Add(eventDelay))
		case f := <-k.worker.Calls():
			f()
		}
	}
}

// Ping returns nil when the loop in Run responds, for use by a watchdog. If Run
// has not started or has ended, it returns nil at once.
func (k *Keeper) Ping(ctx context.Context) error { return k.worker.Ping(ctx) }
