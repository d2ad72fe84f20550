// Package transfer preserves new connections when an address moves to another director as planned. The kernel's sync
// daemons take 2 to 3 s to send a new connection. Without this package, the new director would not know such a
// connection and would reset it.
//
// The old director reads its connections when it offers a group, and again after it has removed the addresses. It
// sends them in the message format of the sync daemons, so the backup daemon of the new director accepts them.
// Packets may arrive at the new director before the connections do, and the kernel would answer them with a reset. A
// director therefore blocks resets from addresses that it doesn't hold, and for a moment longer; the client
// retransmits.
//
// The goroutine of Keeper.Run owns the filters and sends the connections. It never delays a move; connections that
// come too late are sent by the sync daemon.
//   - transfer.go: at which moments of a move connections are sent, that all are sent twice, the time limit for it, to
//     which addresses and services they belong, and how long resets stay blocked
//   - send_connections.go: how many packets at once and the pause between them, and which idle or closed ones are left
//     out; connection_format.go: reads the kernel's list of connections, and encodes them
//   - block_resets.go: the filters (tc), and on which interfaces
//
// Sources: net/netfilter/ipvs/ip_vs_sync.c (version 1 of the messages), ip_vs_conn.c and ip_vs_proto_tcp.c of the
// kernel (6.1); tc-u32(8).
package transfer

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/ipvs/syncd"
	"github.com/ipvsd/ipvsd/director/table"
)

// Phase is the state of a group of addresses on this director.
type Phase uint8

const (
	Standby   Phase = iota + 1 // another director holds the addresses, or none does
	Releasing                  // this director holds the addresses and has offered them to another one
	TakenOver                  // this director holds the addresses; the previous holder was alive and offered them
	Active                     // this director holds the addresses in all other cases
)

// Intervals and time limits.
const (
	repeatInterval = 30 * time.Millisecond // everything is sent twice, because a datagram may be lost
	resetHoldTime  = syncd.Delay           // resets are blocked for this time after a move; the kernel has sent all connections by then
	sendTimeout    = time.Second           // for reading and sending a large table
)

// Settings are the values from the configuration. The zero value disables the
// package.
type Settings struct {
	Sync     syncd.Want              // the sync daemons whose message format and group are used; zero: send nothing
	Groups   map[string][]netip.Addr // the addresses of each group, by its name
	Services []Service               // used to find the service of a connection
}

// Service is a virtual service with its real servers, including the fallback.
type Service struct {
	Key   table.ServiceKey
	Reals []table.Real
}

// System is the interface to the machine.
type System interface {
	// BlockResets drops TCP resets that this machine sends from the addresses, and
	// from no others. An empty list removes all filters.
	BlockResets(addrs []netip.Addr) error
	// Addrs returns the addresses of this machine.
	Addrs() (map[netip.Addr]bool, error)
	// Send sends the connections that match pick and returns their number.
	Send(ctx context.Context, d syncd.Daemon, pick *Filter) (int, error)
}

// Keeper sends connections and blocks resets during planned moves. Create it
// with New.
type Keeper struct {
	log  *slog.Logger
	sys  System
	wake worker.Signal

	mu       sync.Mutex
	settings Settings
	mail     []phaseChange

	groups   map[string]*group // groups, silenced and failed are used only by Run
	silenced []netip.Addr
	failed   string
}

type phaseChange struct {
	group string
	phase Phase
}

type group struct {
	phase  Phase
	silent []netip.Addr // addresses whose resets are blocked: in phase Standby, and for resetHoldTime in phase TakenOver
	until  time.Time    // in phase TakenOver: end of the blocking
	again  time.Time    // time to send the connections again; zero: don't
	left   time.Time    // when the group was last offered to another director
}

// New returns a Keeper. It does nothing until Run is called.
func New(log *slog.Logger, sys System) *Keeper {
	return &Keeper{log: log, sys: sys, wake: worker.NewSignal(), groups: make(map[string]*group)}
}

// Set replaces the settings.
func (k *Keeper) Set(s Settings) {
	k.mu.Lock()
	k.settings = s
	k.mu.Unlock()
	k.wake.Set()
}

// SetPhase reports the current phase of a group. It never blocks.
func (k *Keeper) SetPhase(name string, p Phase) {
	k.mu.Lock()
	k.mail = append(k.mail, phaseChange{name, p})
	k.mu.Unlock()
	k.wake.Set()
}

// Run works until ctx ends. It then sends the connections of groups that were
// released by the shutdown, and removes the reset filters.
func (k *Keeper) Run(ctx context.Context) error {
	for {
		next := time.After(k.turn(ctx))
		select {
		case <-ctx.Done():
			k.turn(context.WithoutCancel(ctx))
			_ = k.sys.BlockResets(nil) // without the addresses, this machine sends no resets from them
			return nil
		case <-next:
		case <-k.wake:
		}
	}
}

// turn does all work that is due and returns the time until the next work.
func (k *Keeper) turn(ctx context.Context) time.Duration {
	k.mu.Lock()
	s, mail := k.settings, k.mail
	k.mail = nil
	k.mu.Unlock()
	for _, w := range mail {
		k.applyPhase(ctx, s, w)
	}
	now := time.Now()
	next := time.Hour
	var silent []netip.Addr
	for name, g := range k.groups {
		if !g.again.IsZero() && !now.Before(g.again) {
			g.again = time.Time{}
			k.sendConnections(ctx, s, name)
		}
		if !g.again.IsZero() {
			next = min(next, g.again.Sub(now))
		}
		if g.phase == TakenOver && !now.Before(g.until) {
			g.silent = nil
		} else if g.phase == TakenOver {
			next = min(next, g.until.Sub(now))
		}
		silent = append(silent, g.silent...)
	}
	if s.Sync == (syncd.Want{}) {
		silent = nil
	}
	k.blockResets(silent)
	return next
}

func (k *Keeper) applyPhase(ctx context.Context, s Settings, w phaseChange) {
	g := k.groups[w.group]
	if g == nil {
		g = &group{}
		k.groups[w.group] = g
	}
	was := *g
	*g = group{phase: w.phase, left: was.left}
	now := time.Now()
	switch w.phase {
	case Standby:
		g.silent, g.again = k.resettable(s.Groups[w.group]), was.again
	case TakenOver:
		g.silent, g.until = was.silent, now.Add(resetHoldTime)
	case Releasing:
		g.left = now
	}
	// Releasing may already be over when this director learns that a slow successor
	// has taken the addresses. Send the connections in that case, too.
	if w.phase == Releasing || w.phase == Standby && was.phase != Standby && now.Before(was.left.Add(resetHoldTime)) {
		g.again = now.Add(repeatInterval)
		k.sendConnections(ctx, s, w.group)
	}
}

// resettable returns the addresses whose resets may be blocked. It excludes
// addresses that this machine has for another reason, for example because it is
// also a real server: their resets are legitimate.
func (k *Keeper) resettable(addrs []netip.Addr) []netip.Addr {
	own, err := k.sys.Addrs()
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(addrs), func(a netip.Addr) bool { return own[a] })
}

func (k *Keeper) sendConnections(ctx context.Context, s Settings, name string) {
	if s.Sync == (syncd.Want{}) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	begun := time.Now()
	n, err := k.sys.Send(ctx, s.Sync.Daemon(syncd.Master), NewFilter(s.Services, s.Groups[name]))
	if err != nil {
		k.log.Warn("recent connections not completely sent to the next director", "group", name, "sent", n, "err", err)
		if ctx.Err() != nil { // the next attempt would get no further
			k.groups[name].again, k.groups[name].left = time.Time{}, time.Time{}
		}
		return
	}
	k.log.Info("recent connections sent to the next director", "group", name, "connections", n, "took", time.Since(begun).Round(time.Microsecond))
}

// blockResets blocks the resets from exactly these addresses. It logs an error
// once and retries on its next call.
func (k *Keeper) blockResets(addrs []netip.Addr) {
	slices.SortFunc(addrs, netip.Addr.Compare)
	addrs = slices.Compact(addrs)
	if slices.Equal(addrs, k.silenced) && k.failed == "" {
		return
	}
	err := k.sys.BlockResets(addrs)
	if err == nil {
		k.silenced, k.failed = addrs, ""
		return
	}
	if err.Error() != k.failed {
		k.log.Warn("cannot suppress TCP resets during the planned failover", "err", err)
	}
	k.failed = err.Error()
}

// Filter selects connections and finds the firewall marks of their services.
type Filter struct {
	vips  []netip.Addr
	reals map[table.Pair]bool
	marks map[netip.AddrPort]uint32 // firewall marks by real server
}

// NewFilter returns a filter for the connections to vips. It also selects all
// connections of services with a firewall mark, because these have no address.
func NewFilter(services []Service, vips []netip.Addr) *Filter {
	p := &Filter{vips: vips, reals: make(map[table.Pair]bool), marks: make(map[netip.AddrPort]uint32)}
	for _, s := range services {
		for _, r := range s.Reals {
			if s.Key.FWMark != 0 {
				p.marks[r.Addr] = s.Key.FWMark
			} else {
				p.reals[table.Pair{Service: s.Key, Real: r.Addr}] = true
			}
		}
	}
	return p
}

// wants reports whether a connection is selected, and returns the firewall mark
// of its service. Connections to the addresses of another group are not
// selected; the director that holds that group sends them.
func (p *Filter) wants(c conn) (mark uint32, ok bool) {
	if p.reals[table.Pair{Service: table.ByAddr(c.proto, c.virtual), Real: c.real}] {
		return 0, slices.Contains(p.vips, c.virtual.Addr())
	}
	if mark, ok = p.marks[c.real]; ok || c.real.Port() == 0 {
		return mark, ok
	}
	// With a firewall mark and for all ports, real servers may have port 0: packets keep their port.
	c.virtual, c.real = netip.AddrPortFrom(c.virtual.Addr(), 0), netip.AddrPortFrom(c.real.Addr(), 0)
	return p.wants(c)
}
