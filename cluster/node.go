package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cluster/worker"
)

// Node is one director of the cluster. Create it with New.
type Node struct {
	log     *slog.Logger
	gossip  *gossip.Gossip
	host    host
	holders *vip.HolderSocket // nil if a test replaces the host
	boot    uint64
	wake    worker.Signal // there are new commands
	changed worker.Signal
	view    atomic.Pointer[view]
	kernel  atomic.Pointer[vip.KernelState]

	mu       sync.Mutex
	opts     Options       // of the last New or Reload
	running  chan struct{} // closed when Run ends; nil: Run is not active
	commands []func(*loop) // to run in the loop
	problems []Problem     // of the last Reload
}

// New checks the options and returns a Node. It starts nothing; call Run.
func New(o Options) (*Node, error) {
	n := &Node{
		boot:    max(rand.Uint64(), 1),
		log:     o.Log,
		wake:    worker.NewSignal(),
		changed: worker.NewSignal(),
		host:    o.host,
	}
	o.Core.Boot = n.boot
	if err := o.check(); err != nil {
		return nil, err
	}
	if o.OnChange == nil {
		o.OnChange = func() {}
	}
	o.Gossip.Name, o.Gossip.BootID, o.Gossip.Log = o.Core.Name, n.boot, n.log
	var err error
	if n.gossip, err = gossip.New(o.Gossip); err != nil {
		return nil, err
	}
	if n.host == nil {
		c, err := newClock()
		if err != nil {
			return nil, err
		}
		n.host = machine{vip.New(n.log), vip.NewNeighborWatcher(n.log), c}
		n.holders = new(vip.HolderSocket)
	}
	n.opts = o
	n.view.Store(newView(o))
	return n, nil
}

// Run takes part in the cluster until ctx ends. Unless Stop was called, it
// leaves the VIPs in the kernel, where they expire or are adopted by the next
// process.
func (n *Node) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var tasks sync.WaitGroup
	var failed error
	tasks.Go(func() {
		defer cancel()
		failed = n.gossip.Run(ctx)
	})
	tasks.Go(func() { _ = n.host.Run(ctx) }) // it never fails
	snapshots := make(chan hostSnapshot)
	tasks.Go(func() { watchHost(ctx, n.host, snapshots) })
	echoes := newICMPProber()
	tasks.Go(func() { echoes.run(ctx) })

	running := make(chan struct{})
	n.setRunning(running)
	l := newLoop(ctx, n, echoes, snapshots)
	l.run()
	l.tasks.Wait() // not deferred: a panic would wait forever
	n.setRunning(nil)
	close(running)
	tasks.Wait()
	return failed
}

func (n *Node) setRunning(running chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running = running
}

var errNotRunning = errors.New("the cluster isn't running")

// do runs f in the loop and waits until it is done.
func (n *Node) do(ctx context.Context, f func(*loop)) error {
	n.mu.Lock()
	running := n.running
	n.mu.Unlock()
	if running == nil {
		return errNotRunning
	}
	done := make(chan struct{})
	n.post(func(l *loop) { f(l); close(done) })
	select {
	case <-done:
		return nil
	case <-running:
		return errNotRunning
	case <-ctx.Done():
		return ctx.Err()
	}
}

// post runs f in the loop, or at the start of Run if Run is not active.
func (n *Node) post(f func(*loop)) {
	n.mu.Lock()
	n.commands = append(n.commands, f)
	n.mu.Unlock()
	n.wake.Set()
}

func (n *Node) takeCommands() []func(*loop) {
	n.mu.Lock()
	defer n.mu.Unlock()
	commands := n.commands
	n.commands = nil
	return commands
}

// Changed receives a value when a role may have changed.
func (n *Node) Changed() <-chan struct{} { return n.changed }

// Keyring returns the keys in use. They can be changed there.
func (n *Node) Keyring() *gossip.Keyring { return n.gossip.Keyring() }

// Addresses returns the status of each VIP that this director holds.
func (n *Node) Addresses() []vip.Status { return n.host.Snapshot() }

// Ping returns nil once all loops have responded. It is meant for watchdogs. If
// Run is not active, it returns nil at once.
func (n *Node) Ping(ctx context.Context) error {
	if err := n.do(ctx, func(*loop) {}); err != nil {
		if errors.Is(err, errNotRunning) {
			return nil
		}
		return fmt.Errorf("the cluster's event loop does not respond: %w", err)
	}
	return n.host.Ping(ctx)
}

// Programmed reports that the IPVS table was programmed for the first time.
// Before that, this director holds no VIPs.
func (n *Node) Programmed() {
	n.post(func(l *loop) {
		if l.faults.own != nil {
			l.faults.own = nil
			l.shared.acceptPackets(l.shared.addresses())
			l.push(l.health(""))
			l.flush()
		}
	})
}

// Health sets all faults of one group, or of this director if group is "".
func (n *Node) Health(group string, faults []core.Fault) {
	faults = slices.Clone(faults)
	n.post(func(l *loop) {
		if l.faults.given == nil {
			l.faults.given = make(map[string][]core.Fault)
		}
		if slices.Equal(l.faults.given[group], faults) {
			return
		}
		l.faults.given[group] = faults
		l.push(l.health(group))
		l.flush()
	})
}

// Unchecked sets the names of the faults whose tracks have no verdict yet.
func (n *Node) Unchecked(names []string) {
	n.post(func(l *loop) { l.push(core.Unchecked{Names: names}); l.flush() })
}

// ConnectionsSynced reports that the synced connections have arrived. A
// director waits for them before it preempts.
func (n *Node) ConnectionsSynced() {
	n.post(func(l *loop) { l.push(core.ConnectionsSynced{}); l.flush() })
}

// ConnectionsMissing undoes ConnectionsSynced, and starts the wait again.
func (n *Node) ConnectionsMissing() {
	n.post(func(l *loop) { l.push(core.ConnectionsMissing{}); l.flush() })
}

// Publish sends data to the other directors, which find it in Member.Published.
// It is sent at most once a second; the last call wins.
func (n *Node) Publish(b []byte) error { return n.gossip.SetMeta(b) }

// Request sends a question to another director and returns the result of its
// Gossip.Answer.
func (n *Node) Request(ctx context.Context, name string, question []byte) ([]byte, error) {
	return n.gossip.Request(ctx, name, question)
}

// Dial opens a stream to the Gossip.Serve of another director.
func (n *Node) Dial(name string) (net.Conn, error) { return n.gossip.Dial(name) }

// Rotate changes the encryption key on all directors, see gossip.Gossip.Rotate.
func (n *Node) Rotate(ctx context.Context, anew bool) (gossip.Rotation, error) {
	return n.gossip.Rotate(ctx, anew)
}

// Stop removes the VIPs of the shared groups, hands over all other groups, leaves
// the cluster and removes the remaining VIPs. If ctx ends first, it removes the VIPs
// at once. If there were shared ones, it returns RoutersFollow after their removal,
// even if ctx has ended. Run must remain active until Stop returns.
func (n *Node) Stop(ctx context.Context) error {
	_ = n.stopSharing(ctx)
	var stopped context.Context
	err := n.do(ctx, func(l *loop) {
		stopped = l.stopped
		l.push(core.Stop{})
		l.flush()
	})
	if errors.Is(err, errNotRunning) {
		// An earlier process may have left its VIPs.
		return errors.Join(n.host.Release(ctx), n.host.AcceptPackets(nil))
	}
	if err == nil {
		select {
		case <-stopped.Done():
		case <-ctx.Done():
			err = fmt.Errorf("hand over: %w", ctx.Err())
		}
	}
	// Remove all VIPs, even after an error.
	n.mu.Lock()
	limit := n.opts.changeLimit()
	n.mu.Unlock()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit+leaveLimit)
	defer cancel()
	clear := n.do(last, func(l *loop) {
		l.stopCore()
		l.holding.removeAll()
	})
	n.gossip.Leave(last)
	n.awaitRouters(context.WithoutCancel(ctx))
	return errors.Join(err, clear)
}

// leaveLimit is how long leaving the gossip cluster may take.
const leaveLimit = 500 * time.Millisecond

// Reload applies other options. The name and the address of this director cannot be
// changed while Run is active: Reload reports that. Keyring changes the keys.
func (n *Node) Reload(o Options) error {
	n.mu.Lock()
	old := n.opts
	n.mu.Unlock()
	o.Core.Boot, o.Core.Earlier = n.boot, old.Core.Earlier
	if o.Core.Name != old.Core.Name {
		return fmt.Errorf("name %q: restart the director to change its name from %q", o.Core.Name, old.Core.Name)
	}
	if err := o.check(); err != nil {
		return err
	}
	var problems []Problem
	if o.Gossip.Listen != old.Gossip.Listen {
		problems = []Problem{{Kind: "restart", Text: "[cluster] listen was changed in the configuration: restart the director to apply it"}}
	}
	join := o.Gossip.Join
	n.gossip.SetJoin(join)
	o.Gossip, o.OnRoleChange, o.OnTransition, o.OnChange = old.Gossip, old.OnRoleChange, old.OnTransition, old.OnChange
	o.Log, o.OnPrepare, o.host = old.Log, old.OnPrepare, old.host
	o.OnObserve, o.OnMoved = old.OnObserve, old.OnMoved
	n.mu.Lock()
	n.opts, n.problems = o, problems
	n.mu.Unlock()
	n.post(func(l *loop) {
		l.opts, l.dirty, l.history.changed = o, true, true
		l.shared.setGroups(o.Shared)
		if l.faults.own == nil {
			l.shared.acceptPackets(l.shared.addresses())
		}
		l.holding.limit = o.changeLimit()
		l.survey(nil, true)
		l.join.set(join)
	})
	return nil
}
