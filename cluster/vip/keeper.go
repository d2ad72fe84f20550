package vip

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

const (
	resync     = 30 * time.Second      // interval for reading the kernel's state when there is no event
	backoffMin = time.Second           // first pause after an error; doubles …
	backoffMax = 30 * time.Second      // … up to this
	settle     = 10 * time.Millisecond // events within this time are handled together
)

type system interface {
	// Read returns the kernel's state. Defaults may be missing.
	Read() (KernelState, error)
	// Do carries out one step. It returns errExist if an Add finds that the
	// address exists, and errNotFound if a Delete doesn't find it.
	Do(Step) error
	// Defaults returns the default routes through the given links.
	Defaults(links []Link) ([]Default, error)
	// Route sets ipvsd's routes and rules, see router.Route.
	Route(routing) map[netip.Addr]error
	// RemoveOrphans removes the routes and rules whose addresses have expired.
	RemoveOrphans(*slog.Logger) error
	// RetryNeighbors makes the kernel ask at once for the neighbors on l that have not answered.
	RetryNeighbors(l Link) error
	// Probe asks the neighbors on l for addresses. It returns the claims that
	// arrived until probeWait after the last of probeTimes, or until ctx ends.
	// again says that all were in use before: it keeps to the ARP budget while they are.
	Probe(ctx context.Context, l Link, addrs []netip.Addr, again bool) ([]Announcement, error)
	// Announce announces to the neighbors on l that addr is at l.MAC.
	Announce(l Link, addr netip.Addr) error
	// Watch calls wake once it is subscribed to events, and then whenever an
	// address or an interface may have changed. It returns nil when ctx ends.
	Watch(ctx context.Context, wake func()) error
	// Close closes the sockets that Do and Announce keep open.
	Close()
}

var (
	errExist    = errors.New("the address exists")
	errNotFound = errors.New("no such address")
)

// Keeper keeps the wanted addresses on the interfaces. Make it with New.
type Keeper struct {
	log     *slog.Logger
	sys     system
	budget  *budget
	wake    worker.Signal // there is a new request in pending
	event   worker.Signal // an address or interface changed in the kernel
	changed worker.Signal // the snapshot changed
	worker  *worker.Worker

	verdicts chan probeResult

	mu       sync.Mutex
	pending  requests
	snapshot []Status
	gap      gap

	claims claims

	loop loop // only accessed by the owner of worker
}

// requests holds what callers have requested from the loop.
type requests struct {
	wants         []Want
	granted       time.Time                // time of the last call of Set or Apply
	grants        map[netip.Addr]time.Time // when the lifetime of each wanted address was last renewed; nil: Set was never called
	retain        []netip.Addr             // addresses to retain although they are not wanted, see Order.Retain
	announceAgain map[netip.Addr]bool      // addresses from AnnounceThese; true: with the whole burst
	observe       bool                     // see Observe
}

// New returns a Keeper for the network namespace of the process. It does
// nothing until Run.
func New(log *slog.Logger) *Keeper {
	return &Keeper{
		log:      log,
		sys:      &linux{},
		budget:   &processBudget,
		wake:     worker.NewSignal(),
		event:    worker.NewSignal(),
		changed:  worker.NewSignal(),
		worker:   worker.New(),
		verdicts: make(chan probeResult),
	}
}

// Set replaces the wanted addresses. Until the first call, the Keeper changes
// no address. On the first call, it adopts the addresses of an earlier process
// that are wanted, and removes the others.
//
// Each call renews the addresses that have a Lifetime: call Set again, with the
// same wants, well before the lifetime ends.
func (k *Keeper) Set(wants []Want) {
	k.post(Order{Wants: wants}, time.Now())
	k.wake.Set()
}

// Snapshot returns the status of each wanted address, in the order of Set.
func (k *Keeper) Snapshot() []Status {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.snapshot)
}

// Changed returns a channel that receives a value when the snapshot has
// changed. It supports one receiver.
func (k *Keeper) Changed() <-chan struct{} { return k.changed }

// Run keeps the addresses until ctx ends and then returns nil. It leaves the
// addresses in place, so that a restarted daemon finds them. Only one Run can
// be active at a time.
func (k *Keeper) Run(ctx context.Context) error {
	if !k.worker.Start(ctx) {
		return nil
	}
	defer k.worker.End()
	defer k.sys.Close()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tasks.Go(func() {
		worker.Retry(ctx, func(ctx context.Context) error { return k.sys.Watch(ctx, k.event.Set) }, func(err error) {
			k.log.Warn("listening for address changes failed, trying again", "err", err)
		})
	})

	k.loop.start(time.Now())
	for {
		k.turn(time.Now())
		k.startProbes(ctx, &tasks)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Until(k.loop.wakeAt())):
		case <-k.wake:
			k.loop.reconcileAt = time.Now()
		case <-k.event:
			k.loop.stable = nil
			k.loop.reconcileBy(k.loop.reconciled.Add(settle))
		case v := <-k.verdicts:
			k.applyProbeResult(v, time.Now())
		case f := <-k.worker.Calls():
			f()
		}
	}
}

// Ping returns nil once the loop in Run has responded, or at once if Run is not
// active. It is for watchdogs.
func (k *Keeper) Ping(ctx context.Context) error { return k.worker.Ping(ctx) }

// Release removes all addresses that this package manages, and wants none until
// Set is called again. It returns when they are removed, whether Run is running
// or not.
func (k *Keeper) Release(ctx context.Context) error {
	k.mu.Lock()
	observing := k.pending.observe
	k.mu.Unlock()
	if observing {
		return nil
	}
	k.post(Order{}, time.Now())
	return k.worker.Do(ctx, func() error {
		k.applyOrder(nil)
		if failed := cmp.Or(k.loop.readErr, strings.Join(k.loop.left, "; ")); failed != "" {
			return errors.New(failed)
		}
		k.claims.end()
		return nil
	})
}

func (k *Keeper) takeRequests() requests {
	k.mu.Lock()
	defer k.mu.Unlock()
	m := k.pending
	k.pending.announceAgain = nil
	return m
}

func (k *Keeper) publish(s []Status) {
	k.mu.Lock()
	same := slices.Equal(k.snapshot, s)
	k.snapshot = s
	k.mu.Unlock()
	if !same {
		k.changed.Set()
	}
}
