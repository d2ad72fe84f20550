// Package handover sends the connections that the kernel's sync daemon doesn't: those in their handshake when an address
// moves as planned.
//
// Before a move, the old director reads the half-open connections from the kernel's list. From then on it watches the
// SYNs that it forwards. Packets may arrive at the new director before the connections do, and the kernel would answer
// them with a reset. A director therefore blocks resets from addresses that it doesn't hold, and for a moment longer; the
// client retransmits. Meanwhile sloppy_tcp is off, or the kernel would pass such a packet to any real server, whose reset
// no filter here can block.
//
// The goroutine of Keeper.Run owns the filters, and two others send the handshakes.
//   - handover.go: at which moments of a move handshakes are sent, how long resets stay blocked, and when sloppy_tcp is off
//   - send_connections.go: reads the kernel's list; package records selects and encodes its entries
//   - send_handshakes.go: with which real server, state and timeout a watched connection is sent
//   - block_resets.go: the filters (tc), and on which interfaces
//
// Sources: net/netfilter/ipvs/ip_vs_conn.c and ip_vs_proto_tcp.c of the kernel (6.1); tc-u32(8).
package handover

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/connsync/syncd"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/realserver/host"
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
	resetHoldTime  = syncd.Delay      // resets are blocked for this time after a move; the kernel has sent all connections by then
	repairInterval = 2 * time.Second  // between comparisons of the filters and sloppy_tcp with the kernel
	quietInterval  = 30 * time.Second // the same for the filters while the kernel reports no change; it reports none of a TTL
)

// PrepareTime is how long a move should wait for Prepare at most. By then the handshakes from before it are over, and
// the kernel sends these connections itself.
const PrepareTime = 500 * time.Millisecond

// Settings are the values from the configuration. The zero value disables the
// package.
type Settings struct {
	Sync     bool                    // connections are synchronized
	Groups   map[string][]netip.Addr // the addresses of each group, by its name
	Services []records.Service       // used to find the service of a connection

	SloppyTCP bool // set net.ipv4.vs.sloppy_tcp, except while a planned takeover needs it off
}

func (s Settings) addresses() (vips []netip.Addr) {
	for _, addrs := range s.Groups {
		vips = append(vips, addrs...)
	}
	return vips
}

// System is the interface to the machine.
type System interface {
	// BlockResets drops TCP resets that this machine sends from the addresses, and
	// from no others. An empty list removes all filters. It changes only what
	// differs, so calling it again repairs the filters.
	BlockResets(addrs []netip.Addr) error
	// Addrs returns the addresses of this machine.
	Addrs() (map[netip.Addr]bool, error)
	// Send sends the connections that match pick and returns their number.
	Send(ctx context.Context, pick *records.Filter) (int, error)
}

// Keeper sends connections and blocks resets during planned moves. Create it
// with New.
type Keeper struct {
	log  *slog.Logger
	sys  System
	wake worker.Signal

	sloppyTCP       func(on bool) (changed bool, err error)
	watchHandshakes func(Settings) (stop func() int, err error) // nil: sys can't
	watchNetwork    func(ctx context.Context, changed func())   // nil: sys can't

	quiet atomic.Bool // since the filters were last compared, nothing has changed that they depend on

	mu       sync.Mutex
	settings Settings
	mail     []phaseChange
	failed   string // why resets are not blocked

	// Used only by Run:
	groups       map[string]*group
	own          map[netip.Addr]bool // this machine's addresses at the last comparison
	silenced     []netip.Addr
	repairAt     time.Time // of the next comparison
	quietUntil   time.Time
	clean        bool // the kernel is known to have no filters of ours
	sloppyFailed bool
	stopWatch    func() // nil: no move is under way
	tasks        sync.WaitGroup
	listed       chan struct{} // is closed when the handshakes from before the watch have been sent
}

type phaseChange struct {
	group string
	phase Phase
	ready func() // instead of a phase: see Prepare
}

type group struct {
	phase  Phase
	silent []netip.Addr // addresses whose resets are blocked: in phase Standby, and for resetHoldTime in phase TakenOver
	until  time.Time    // in phase TakenOver: end of the blocking

	prepared time.Time // until when an offer is expected
}

// New returns a Keeper. It does nothing until Run is called.
func New(log *slog.Logger, sys System) *Keeper {
	k := &Keeper{
		log: log, sys: sys, sloppyTCP: setSloppyTCP, wake: worker.NewSignal(), groups: make(map[string]*group),
	}
	if l, ok := sys.(*Linux); ok {
		k.watchHandshakes, k.watchNetwork = l.watchHandshakes, watchNetwork
	}
	return k
}

// Set replaces the settings.
func (k *Keeper) Set(s Settings) {
	k.mu.Lock()
	k.settings = s
	k.mu.Unlock()
	k.quiet.Store(false)
	k.wake.Set()
}

// SetPhase reports the current phase of a group. It never blocks.
func (k *Keeper) SetPhase(name string, p Phase) { k.post(phaseChange{group: name, phase: p}) }

// Prepare reports that a group is about to be offered, and calls ready when the present handshakes have been sent, or
// after PrepareTime. Prepare never blocks.
func (k *Keeper) Prepare(name string, ready func()) { k.post(phaseChange{group: name, ready: ready}) }

func (k *Keeper) post(c phaseChange) {
	k.mu.Lock()
	k.mail = append(k.mail, c)
	k.mu.Unlock()
	k.wake.Set()
}

// Problem returns why a planned takeover may reset new connections, or "".
func (k *Keeper) Problem() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.failed
}

// Run works until ctx ends. It then removes the reset filters. Their qdiscs stay, because this may be a restart.
func (k *Keeper) Run(ctx context.Context) error {
	if k.watchNetwork != nil {
		k.tasks.Go(func() { k.watchNetwork(ctx, func() { k.quiet.Store(false) }) })
	}
	for {
		next := time.After(k.turn())
		select {
		case <-ctx.Done():
			k.turn()
			k.endWatch()
			k.tasks.Wait()
			k.mu.Lock()
			s := k.settings
			k.mu.Unlock()
			k.keepQdiscs(true)
			k.setSloppy(s, true)       // after a restart, the addresses may stay here
			_ = k.sys.BlockResets(nil) // without the addresses, this machine sends no resets from them
			return nil
		case <-next:
		case <-k.wake:
		}
	}
}

// turn does all work that is due and returns the time until the next work.
func (k *Keeper) turn() time.Duration {
	k.mu.Lock()
	s, mail := k.settings, k.mail
	k.mail = nil
	k.mu.Unlock()
	for _, w := range mail {
		k.applyPhase(s, w)
	}
	now := time.Now()
	repair := !now.Before(k.repairAt)
	if repair {
		k.repairAt = now.Add(repairInterval)
		k.updateStandbys(s)
	}
	next := k.repairAt.Sub(now)
	var silent []netip.Addr
	serves, awaitsConnections, moving := false, false, false
	for name, g := range k.groups {
		if g.phase == TakenOver && !now.Before(g.until) {
			g.silent = nil
		} else if g.phase == TakenOver {
			next = min(next, g.until.Sub(now))
		}
		if now.Before(g.prepared) {
			next = min(next, g.prepared.Sub(now))
		}
		moving = moving || g.phase == Releasing || now.Before(g.prepared)
		silent = append(silent, g.silent...)
		serves = serves || g.phase != Standby && len(s.Groups[name]) > 0
		awaitsConnections = awaitsConnections || g.phase == TakenOver && len(g.silent) > 0
	}
	if !s.Sync {
		silent = nil
	}
	k.keepQdiscs(serves)
	// At every moment, a packet of an unknown connection must be either scheduled or ignored.
	strict := len(silent) > 0 && (awaitsConnections || !serves)
	if !strict {
		k.setSloppy(s, true)
	}
	k.blockResets(silent, repair && k.filtersMayDiffer(now))
	if strict {
		k.setSloppy(s, k.Problem() != "")
	}
	if !moving {
		k.endWatch()
	}
	return next
}

func (k *Keeper) keepQdiscs(keep bool) {
	if l, ok := k.sys.(*Linux); ok {
		l.keepQdiscs = keep
	}
}

// filtersMayDiffer reports whether the filters must be compared with the kernel, which is a tenth of an idle standby's work.
func (k *Keeper) filtersMayDiffer(now time.Time) bool {
	if k.quiet.Swap(k.watchNetwork != nil) && now.Before(k.quietUntil) {
		return false
	}
	k.quietUntil = now.Add(quietInterval)
	return true
}

// beginWatch sends the connections that are opened from now on, and those that are half-open now.
func (k *Keeper) beginWatch(s Settings) {
	if k.stopWatch != nil {
		return
	}
	stop := k.watchNew(s) // before the list is read, so that each handshake is in one of them
	listed := make(chan struct{})
	k.tasks.Go(func() {
		defer close(listed)
		k.sendHalfOpen(s)
	})
	k.listed, k.stopWatch = listed, stop
}

const handshakesFailed = "connections that begin during the failover may not be sent to the next director"

func (k *Keeper) watchNew(s Settings) (stop func()) {
	if k.watchHandshakes == nil {
		return func() {}
	}
	end, err := k.watchHandshakes(s)
	if err != nil {
		k.log.Warn(handshakesFailed, "err", err)
		return func() {}
	}
	return func() {
		if n := end(); n > 0 {
			k.log.Info("sent the connections that began during the failover to the next director", "connections", n)
		}
	}
}

// sendHalfOpen gives up on a large table after PrepareTime.
func (k *Keeper) sendHalfOpen(s Settings) {
	ctx, cancel := context.WithTimeout(context.Background(), PrepareTime)
	defer cancel()
	pick := records.NewFilter(s.Services, s.addresses())
	pick.HalfOpen = true
	if _, err := k.sys.Send(ctx, pick); err != nil && ctx.Err() == nil {
		k.log.Warn(handshakesFailed, "err", err)
	}
}

func (k *Keeper) endWatch() {
	if k.stopWatch != nil {
		k.stopWatch()
		k.stopWatch = nil
	}
}

// updateStandbys follows changes of the groups' addresses and of this machine's own. An
// address that has just appeared here stays blocked, because a takeover adds the
// addresses before it reports its phase.
func (k *Keeper) updateStandbys(s Settings) {
	before := k.own
	k.own = nil
	for name, g := range k.groups {
		if g.phase != Standby || !s.Sync {
			continue
		}
		if k.own == nil {
			var err error
			if k.own, err = k.sys.Addrs(); err != nil {
				return
			}
		}
		g.silent = slices.DeleteFunc(slices.Clone(s.Groups[name]), func(a netip.Addr) bool {
			return k.own[a] && (before[a] || !slices.Contains(g.silent, a))
		})
	}
}

func (k *Keeper) setSloppy(s Settings, on bool) {
	if !s.SloppyTCP {
		return
	}
	changed, err := k.sloppyTCP(on)
	switch {
	case err != nil && !k.sloppyFailed:
		k.log.Warn("sysctl not set", "key", sloppyKey.String(), "err", err)
	case changed:
		k.log.Info("sysctl set", "key", sloppyKey.String(), "on", on,
			"reason", "connection sync needs it off on a standby and during a planned failover")
	}
	k.sloppyFailed = err != nil
}

const sloppyKey host.Sysctl = "net/ipv4/vs/sloppy_tcp"

func setSloppyTCP(on bool) (changed bool, err error) {
	want := "0"
	if on && conns.ReadPressure(host.ProcSys) != conns.Normal {
		return false, nil // a flood of ACKs would fill the memory
	} else if on {
		want = "1"
	}
	if old, err := sloppyKey.Get("/proc/sys"); err != nil || old == want {
		return false, err
	}
	return true, sloppyKey.Set("/proc/sys", want)
}

func (k *Keeper) applyPhase(s Settings, w phaseChange) {
	g := k.groups[w.group]
	if g == nil {
		g = &group{}
		k.groups[w.group] = g
	}
	now := time.Now()
	switch {
	case w.ready != nil && !s.Sync:
		w.ready()
	case w.ready != nil:
		g.prepared = now.Add(syncd.Delay + PrepareTime) // the offer may wait for acknowledgments, too
		k.beginWatch(s)
		go func(listed <-chan struct{}) {
			<-listed
			w.ready()
		}(k.listed)
	case w.phase == Standby:
		*g = group{phase: w.phase, silent: k.resettable(s.Groups[w.group])}
	case w.phase == TakenOver:
		*g = group{phase: w.phase, silent: g.silent, until: now.Add(resetHoldTime)}
	default:
		*g = group{phase: w.phase}
	}
	if w.phase == Releasing && s.Sync {
		k.beginWatch(s)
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

// blockResets blocks the resets from exactly these addresses. With repair, it also
// does so if they have not changed. It logs an error once and retries on its next call.
func (k *Keeper) blockResets(addrs []netip.Addr, repair bool) {
	slices.SortFunc(addrs, netip.Addr.Compare)
	addrs = slices.Compact(addrs)
	before := k.Problem()
	if slices.Equal(addrs, k.silenced) && before == "" && (!repair || k.clean) {
		return
	}
	err := k.sys.BlockResets(addrs)
	k.silenced, k.clean = addrs, err == nil && len(addrs) == 0
	failed := ""
	if err != nil {
		failed = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	if failed != "" && failed != before {
		k.log.Warn("cannot suppress TCP resets during the planned failover", "err", failed)
	}
	k.mu.Lock()
	k.failed = failed
	k.mu.Unlock()
}
