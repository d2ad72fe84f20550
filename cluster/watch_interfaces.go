package cluster

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cluster/worker"
)

// host is the part of the operating system that a director needs. Tests replace
// it.
type host interface {
	Run(ctx context.Context) error

	// VIPs, see vip.Keeper.
	Apply(ctx context.Context, o vip.Order) ([]vip.Status, error)
	Release(ctx context.Context) error
	AnnounceThese(addrs []netip.Addr, often bool)
	Snapshot() []vip.Status
	Changed() <-chan struct{}
	Ping(ctx context.Context) error
	AcceptPackets(addrs []netip.Addr) error
	Claim(configured, earlier []netip.Addr)
	Excuse(began time.Time) string

	// ARP and neighbor discovery, see vip.NeighborWatcher.
	Watch(interfaces []vip.WatchedInterface)
	Query(l vip.Link, addr, from netip.Addr) error
	Announcements() <-chan vip.Announcement
	Pending() []vip.Announcement

	// Addresses, interfaces and routes in the kernel, and their changes.
	Read() (vip.KernelState, error)
	ReadWithoutDefaults() (vip.KernelState, error)
	WatchKernel(ctx context.Context, wake func()) error

	// The time, see clock. The channel of WakeAt receives a value at that uptime,
	// and may receive one earlier. Each call replaces the last one.
	Uptime() time.Duration
	WakeAt(uptime time.Duration) <-chan struct{}
}

// machine is the host that this process runs on.
type machine struct {
	*vip.Keeper
	*vip.NeighborWatcher
	clock
}

func (m machine) Read() (vip.KernelState, error) { return vip.Read() }

func (m machine) ReadWithoutDefaults() (vip.KernelState, error) { return vip.ReadWithoutDefaults() }

func (m machine) WatchKernel(ctx context.Context, wake func()) error { return vip.Watch(ctx, wake) }

func (m machine) AcceptPackets(addrs []netip.Addr) error { return vip.AcceptPackets(addrs) }

func (m machine) Run(ctx context.Context) error {
	var tasks sync.WaitGroup
	tasks.Go(func() { m.NeighborWatcher.Run(ctx) })
	tasks.Go(func() { m.clock.run(ctx) })
	err := m.Keeper.Run(ctx)
	tasks.Wait() // not deferred: a panic would wait forever
	return err
}

// hostSnapshot is the result of reading the kernel once.
type hostSnapshot struct {
	kernel vip.KernelState
	err    error
}

// How often the kernel is read.
const (
	lookEvery = time.Minute           // without an event
	lookPause = 20 * time.Millisecond // after an event, to handle several events at once
	lookAgain = time.Second           // after an error or the loss of a route; it doubles
)

// watchHost reads the kernel when an interface, an address or a default route changes,
// and every lookEvery.
func watchHost(ctx context.Context, h host, out chan<- hostSnapshot) {
	event := worker.NewSignal()
	var watch sync.WaitGroup
	defer watch.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // otherwise a panic would wait forever
	watch.Go(func() {
		worker.Retry(ctx, func(ctx context.Context) error { return h.WatchKernel(ctx, event.Set) }, func(error) {})
	})
	every, paths := lookEvery, 0
	var last *vip.KernelState // nil after an event or an error
	for ctx.Err() == nil {
		kernel, err := readHost(h, last)
		last = &kernel
		if err != nil {
			last = nil
		}
		every = min(2*every, lookEvery)
		if err != nil || len(kernel.Paths) < paths { // there is no event when a subnet's route is added again
			every = lookAgain
		}
		paths = len(kernel.Paths)
		select {
		case out <- hostSnapshot{kernel, err}:
		case <-ctx.Done():
		}
		select {
		case <-ctx.Done():
		case <-time.After(every):
		case <-event:
			last = nil
			worker.Sleep(ctx, lookPause)
		}
	}
}

// readHost keeps the last default routes if nothing suggests a change.
func readHost(h host, last *vip.KernelState) (vip.KernelState, error) {
	if last == nil {
		return h.Read()
	}
	kernel, err := h.ReadWithoutDefaults()
	if err != nil || !slices.Equal(kernel.Paths, last.Paths) {
		return h.Read()
	}
	kernel.Defaults = last.Defaults
	return kernel, nil
}

// Interfaces returns this machine's interfaces, addresses and default routes as of their last change, or nothing before
// Run has read them. The result must not be changed. It does not block.
func (n *Node) Interfaces() vip.KernelState {
	if kernel := n.kernel.Load(); kernel != nil {
		return *kernel
	}
	return vip.KernelState{}
}
