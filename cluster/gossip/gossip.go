// Package gossip maintains the cluster's membership and carries messages between directors. It wraps
// hashicorp/memberlist v0.7.0: SWIM membership, encrypted packets and streams, and keys that can be changed at run
// time.
//
// It does not decide which director holds a VIP. memberlist needs seconds to detect a failed director, so the
// election uses messages that Broadcast sends directly.
//
// Messages may be lost, repeated or reordered, and a recorded packet can be sent again at any later time. Code that
// acts on a message must therefore check the sender's boot ID (Message.Boot) and a sequence number inside its own
// payload.
//   - gossip.go: opens the address for the other directors, and tries again if it can't
//   - membership_problems.go: warnings about directors that are not in the list, have another key or the same name, and
//     after which time they appear and vanish
//   - members.go: how long a dead director stays in the list, and how many restarts in a minute are suspicious
//   - join.go: how often a director that is not connected is called, and the warning if its TCP port is closed
//   - send.go: messages to all directors, how often the number of healthy real servers is sent, and the message of a
//     director that leaves; ask_other_director.go: questions that are repeated until the answer comes
//   - streams.go: long, encrypted TCP connections between two directors, on the same port
//   - keyring.go: the keys in use, and their fingerprints; key_file.go: the key file and warnings about its rights
//   - rotate_keys_leader.go: `ipvsd cluster rotate`: its steps, which directors must take part, and the time for each
//   - rotate_keys_member.go: what each director does then or refuses, and how the new key is encrypted on its way
//   - memberlist_config.go: after how many seconds the list of directors calls one dead (takeovers: cluster/core)
//   - memberlist_transport.go: sockets, buffers, the priority (DSCP) of the packets, limits for strangers
//   - follow_vrf.go: the VRF of the sockets; the causes on this machine for which it can't listen or send
//   - memberlist_callbacks.go: which directors are let in, and which received messages are dropped if too many wait
//   - memberlist_log.go: which lines of the library are logged, and how often; the warning if a UDP port is closed
//   - message_encoding.go, format_version.go: the bytes of a message; future_version_for_tests.go
package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// Options configure a Gossip. The configuration file was checked: the name is valid,
// and the other directors can reach the addresses.
type Options struct {
	Name     string
	Listen   netip.AddrPort   // UDP and TCP; at this address the other directors reach this one
	Join     []netip.AddrPort // the other directors; this one may be among them
	Keys     []Key            // the first one encrypts, all of them decrypt
	KeyFile  string           // the file that Keys come from; "": the keys can't be rotated
	Insecure bool             // allow running without keys on an address that others can reach
	BootID   uint64           // must be new at each start
	Log      *slog.Logger     // must not block: memberlist writes log lines while it holds its lock

	// Interfaces decide which VRF is used if several have the address of Listen: that of the first
	// interface whose VRF has it.
	Interfaces []string

	// Answer answers a Request of another director; nil means no answer. One
	// goroutine answers all requests, so a slow Answer delays the others.
	Answer func(ctx context.Context, from string, question []byte) []byte

	// Serve gets each stream that another director opens with Dial, in a goroutine of its own.
	// The stream is closed when Serve returns, and when Run ends.
	Serve func(from string, stream net.Conn)

	// Transport replaces the network in tests.
	Transport memberlist.Transport
}

// Gossip is this director's membership in the cluster. Make it with New.
type Gossip struct {
	opts     Options
	created  time.Time
	peers    atomic.Pointer[[]*peer] // Join without this director; SetJoin replaces it
	rejoin   worker.Signal           // wakes Run, which starts and stops the join goroutines
	keyring  *Keyring
	view     *memberTable
	problems *problems
	asker    *requestTable
	rotation *rotationMember
	received chan Message

	meta     atomic.Pointer[[]byte]
	metaWake worker.Signal

	list     atomic.Pointer[memberlist.Memberlist]
	network  atomic.Pointer[network] // nil: not listening, or Options.Transport is set
	rotating sync.Mutex              // held by Rotate

	leave sync.Mutex // held while leaving and while shutting down
	down  bool       // guarded by leave
	left  atomic.Bool
}

// New returns a Gossip. It starts nothing; Run does.
func New(o Options) (*Gossip, error) {
	if len(o.Keys) == 0 && !o.Insecure && !o.Listen.Addr().IsLoopback() {
		return nil, fmt.Errorf("no cluster key: any machine that reaches %v could join as a director; "+
			"create a key with `ipvsd cluster keygen -o FILE` and set [cluster] key_file", o.Listen)
	}
	g := &Gossip{
		opts:     o,
		created:  time.Now(),
		view:     &memberTable{self: o.Name, changed: worker.NewSignal(), members: map[string]*Member{}},
		problems: &problems{wake: worker.NewSignal(), open: map[problemID]*Problem{}},
		asker:    &requestTable{questions: make(chan request, askQueue)},
		rejoin:   worker.NewSignal(),
		received: make(chan Message, receiveQueue),
		metaWake: worker.NewSignal(),
	}
	var err error
	if g.keyring, err = newKeyring(o.Keys, o.KeyFile); err != nil {
		return nil, err
	}
	if g.rotation, err = newRotationMember(g.keyring, o.Log); err != nil {
		return nil, err
	}
	g.peers.Store(new([]*peer))
	g.SetJoin(o.Join)
	return g, nil
}

// listenAgain is the pause before the next try when listening fails, for
// instance because the interface isn't up yet.
const listenAgain = time.Second

// Run takes part in the cluster until ctx ends. It does not announce that this
// director leaves: call Leave first if the director stops for good and does not
// restart. If Run can't listen on the address, it reports a problem and tries
// again, since a director without its cluster still balances.
func (g *Gossip) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { g.reportProblems(ctx) })

	list, err := g.listen(ctx)
	if err != nil || list == nil {
		return err
	}
	defer func() {
		// Shut down first: this cancels dials that a join goroutine may be
		// waiting for.
		g.leave.Lock()
		defer g.leave.Unlock()
		g.down = true
		_ = list.Shutdown()
	}()
	g.list.Store(list)
	wg.Go(func() { g.pushMeta(ctx) })
	wg.Go(func() { g.answer(ctx) })
	wg.Go(func() { worker.ForEach(ctx, g.rejoin, func() []*peer { return *g.peers.Load() }, g.join) })
	<-ctx.Done()
	return nil
}

// listen creates the memberlist. It returns nil and no error if ctx ends first.
func (g *Gossip) listen(ctx context.Context) (*memberlist.Memberlist, error) {
	for {
		list, err := g.create(ctx)
		if err == nil {
			g.problems.clear("listen", "")
			return list, nil
		}
		var opErr *net.OpError
		if !errors.As(err, &opErr) {
			return nil, fmt.Errorf("cluster on %v: %v", g.opts.Listen, err)
		}
		g.problems.note("listen", "", fmt.Sprintf("cannot listen on %v: %s", g.opts.Listen, g.whyNoListener(opErr.Err)), 0)
		if !worker.Sleep(ctx, listenAgain) {
			return nil, nil
		}
	}
}

// Received returns the channel of messages from other directors. If it is not
// read in time, the oldest messages are dropped.
func (g *Gossip) Received() <-chan Message { return g.received }

// Changed returns a channel that receives a value when the result of Members or
// Problems may have changed.
func (g *Gossip) Changed() <-chan struct{} { return g.view.changed }

// Keyring returns the keys in use, which can be changed through it.
func (g *Gossip) Keyring() *Keyring { return g.keyring }

// Members returns all directors that were seen since the start, sorted by name.
// It includes this director and configured directors that were never seen
// (State Absent, no name).
func (g *Gossip) Members() []Member {
	members := g.view.snapshot()
	if !slices.ContainsFunc(members, func(m Member) bool { return m.Self }) { // it isn't listening yet
		members = append(members, Member{Name: g.opts.Name, Addr: g.opts.Listen, State: Alive, Since: g.created, Self: true})
	}
	for i := range members {
		members[i].Configured = members[i].Self
	}
	for _, p := range *g.peers.Load() {
		p.mu.Lock()
		err := p.err
		p.mu.Unlock()
		i := slices.IndexFunc(members, func(m Member) bool { return m.Addr == p.addr })
		if i < 0 {
			members = append(members, Member{Addr: p.addr, Configured: true, Err: err})
			continue
		}
		members[i].Configured = true
		if members[i].State != Alive {
			members[i].Err = err
		}
	}
	slices.SortStableFunc(members, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), a.Addr.Compare(b.Addr))
	})
	return members
}

// Problems returns the conditions that an operator should fix, oldest first.
func (g *Gossip) Problems() []Problem { return g.problems.snapshot() }
