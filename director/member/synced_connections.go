package member

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/ipvs/syncd"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// A director that was away has an empty connection table. With preempt = true,
// it reclaims its role once the kernel's connection synchronization has brought
// most of the holder's connections, or after preemptTimeout: connections without
// traffic are never synchronized.
const (
	preemptTimeout  = time.Minute
	preemptShare    = 0.9
	preemptInterval = 2 * time.Second
	statusInterval  = 30 * time.Second // if only the status needs the result: both directors read their whole table for it
)

// syncProgress measures how many of the other directors' connections are known here,
// and decides when they are enough to preempt. Its goroutine is that of run. It
// measures often only if preempt is set and preemptTimeout has not passed.
type syncProgress struct {
	log                *slog.Logger
	preempt            func() bool
	synced             func() (wanted, running bool)
	holders            func() []string // other directors that hold addresses
	requestConnections func(ctx context.Context, director string) (connections, error)
	countConnections   func(ctx context.Context) (connections, error)
	done               func()
	updated            func()        // called when reason may have changed
	wake               worker.Signal // the holders or the configuration may have changed

	delivery *syncDelivery

	reason     atomic.Pointer[string]            // why preempt still waits
	knownShare atomic.Pointer[cluster.SyncShare] // latest measurement; nil: there is nothing to compare
}

func (m *Member) newSyncProgress() *syncProgress {
	return &syncProgress{
		log:     m.log,
		preempt: func() bool { return m.cfg.Load().Cluster.Preempt },
		synced: func() (bool, bool) {
			s := m.sync.Snapshot()
			return wantsSync(m.cfg.Load()), len(s.Running) == 2 && len(s.Problems) == 0
		},
		holders:            m.otherHolders,
		requestConnections: m.requestConnections,
		countConnections: func(ctx context.Context) (c connections, err error) {
			have, err := readConnections(ctx, m.history.read, m.cfg.Load())
			for pair, counters := range have {
				c[bucketOf(pair)] += counters.Active
			}
			return c, err
		},
		done:    func() { m.Node.ConnectionsSynced() },
		updated: m.updated.Set,
		wake:    worker.NewSignal(),

		delivery: m.newSyncDelivery(),
	}
}

func (m *Member) otherHolders() []string {
	var out []string
	for _, p := range m.Node.Snapshot().Members {
		if !p.Self && len(p.Active) > 0 && p.State == gossip.Alive.String() {
			out = append(out, p.Name)
		}
	}
	return out
}

func (w *syncProgress) run(ctx context.Context) error {
	var beside sync.WaitGroup
	defer beside.Wait()
	if w.delivery != nil {
		beside.Go(func() { w.delivery.run(ctx) })
	}
	began, synced, due := time.Now(), false, true
	tick := time.NewTicker(statusInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		urgent := !synced && w.preempt() && time.Since(began) < preemptTimeout
		if urgent || due {
			holders := w.holders()
			enough := w.compareConnections(ctx, holders)
			due = len(holders) == 0 // no table was read
			if urgent && enough {
				synced = true
				w.log.Info("connection sync is complete", "after", time.Since(began).Round(time.Millisecond).String())
				w.done()
			}
		}
		if !urgent || synced {
			w.reason.Store(nil)
		}
		w.updated()
		worker.Sleep(ctx, preemptInterval)
		if !urgent {
			select {
			case <-ctx.Done():
			case <-w.wake:
			case <-tick.C:
				due = true
			}
		}
	}
	return nil
}

// compareConnections reports whether this director knows enough of the
// connections of all holders.
func (w *syncProgress) compareConnections(ctx context.Context, holders []string) bool {
	not := func(format string, args ...any) bool {
		text := fmt.Sprintf("preempt is delayed, %v at most: ", preemptTimeout) + fmt.Sprintf(format, args...)
		w.reason.Store(&text)
		return false
	}
	w.knownShare.Store(nil)
	wanted, running := w.synced()
	switch {
	case !wanted:
		return true // no connections will ever arrive
	case len(holders) == 0:
		w.reason.Store(nil) // no director to preempt
		return false
	case !running:
		return not("the kernel's connection sync isn't running yet")
	}
	own, err := w.countConnections(ctx)
	if err != nil {
		return not("counting the connections here failed: %v", err)
	}
	worst := cluster.SyncShare{Share: 1, Holder: holders[0]}
	for _, name := range holders {
		active, err := w.requestConnections(ctx, name)
		if err != nil {
			return not("no connection count from %s: %v", name, err)
		}
		if known := own.knownShare(&active); known < worst.Share {
			worst = cluster.SyncShare{Share: known, Holder: name}
		}
	}
	w.knownShare.Store(&worst)
	if worst.Share < preemptShare {
		return not("%.0f %% of the connections of %s are synchronized, %.0f %% are required", 100*worst.Share, worst.Holder, 100*preemptShare)
	}
	return true
}

// waitReason returns why preempt waits for connections, or "" if it does not.
func (w *syncProgress) waitReason() string {
	if why := w.reason.Load(); why != nil {
		return *why
	}
	return ""
}

// connections counts established connections in buckets. A hash, the same on
// all directors, assigns each real server to a bucket. There are as many
// buckets as fit into one message. The kernel counts half-open connections
// as active, too, and never synchronizes them: during a SYN flood, a standby
// seems to know less than it does.
type connections [256]uint32

func bucketOf(p table.Pair) uint32 {
	h := fnv.New32a()
	h.Write([]byte(p.String()))
	return h.Sum32() % uint32(len(connections{}))
}

func (c *connections) encode() []byte {
	b, _ := binary.Append([]byte{msgConnections}, binary.BigEndian, c) // only values without a fixed size return errors
	return b
}

func decodeConnections(b []byte) (c connections, err error) {
	if len(b) < 1+4*len(c) || b[0] != msgConnections {
		return c, gossip.ErrUnreadable
	}
	_, err = binary.Decode(b[1:], binary.BigEndian, &c)
	return c, err
}

// knownShare returns the share, from 0 to 1, of the active director's connections
// that this director knows. It compares numbers, not connections: reading
// /proc/net/ip_vs_conn would cost a line of text for each of 100,000 connections. A
// surplus in one bucket doesn't compensate for a deficit in another. But connections
// that have ended on the active director and still exist here can hide missing ones.
func (c *connections) knownShare(active *connections) float64 {
	var known, all uint64
	for i, n := range active {
		all += uint64(n)
		known += uint64(min(n, c[i]))
	}
	if all == 0 {
		return 1
	}
	return float64(known) / float64(all)
}

// maxSampleAge limits the age of the sample to compare with: with an older one,
// too many connections would count as new.
const maxSampleAge = 4 * syncd.Delay

// connectionHistory determines which connections are old enough to have been
// synchronized to a standby. It is not safe for concurrent use.
type connectionHistory struct {
	read    func(context.Context, ...table.ServiceKey) (table.Have, error)
	samples []connectionSample // oldest first
}

type connectionSample struct {
	at    time.Time
	total map[table.Pair]uint64 // connections since the kernel's entry was created
}

// sample counts the connections of the configured virtual services, without
// those that may be newer than syncd.Delay according to earlier samples.
// Without an earlier sample it counts all connections, so that a standby seems
// to know fewer of them than it does.
func (r *connectionHistory) sample(ctx context.Context, cfg *config.Config) (c connections, err error) {
	have, err := readConnections(ctx, r.read, cfg)
	if err != nil {
		return c, err
	}
	now := connectionSample{time.Now(), make(map[table.Pair]uint64, len(have))}
	for pair, counters := range have {
		now.total[pair] = counters.Conns
	}
	r.samples = append(r.samples, now)
	for len(r.samples) > 1 && (len(r.samples) > 2 && now.at.Sub(r.samples[1].at) >= syncd.Delay || now.at.Sub(r.samples[0].at) > maxSampleAge) {
		r.samples = r.samples[1:]
	}
	before := r.samples[0]
	known := now.at.Sub(before.at) >= syncd.Delay
	for pair, counters := range have {
		n := counters.Active
		if total, ok := before.total[pair]; ok && known && counters.Conns >= total {
			n -= uint32(min(counters.Conns-total, uint64(n)))
		}
		c[bucketOf(pair)] += n
	}
	return c, nil
}

func readConnections(ctx context.Context, read func(context.Context, ...table.ServiceKey) (table.Have, error), cfg *config.Config) (map[table.Pair]table.Counters, error) {
	var keys []table.ServiceKey
	for _, v := range cfg.Virtuals {
		keys = append(keys, v.Service.ServiceKey)
	}
	have, err := read(ctx, keys...)
	return have.Reals, err
}

// wantsSync reports whether connections are synchronized. They are not without virtual
// services, which have the connections, or on loopback, where no other director exists.
func wantsSync(cfg *config.Config) bool {
	return len(cfg.Virtuals) > 0 && cfg.Cluster.Sync.Enabled && !cfg.Cluster.Listen.Addr().IsLoopback()
}

// syncWant returns the connection synchronization that the configuration asks for.
func syncWant(cfg *config.Config) syncd.Want {
	if !wantsSync(cfg) {
		return syncd.Want{}
	}
	c := cfg.Cluster
	name := cmp.Or(c.Sync.Interface, interfaceOf(c.Listen.Addr(), cfg.Interfaces()))
	return syncd.Want{Interface: name, SyncID: uint8(c.Sync.ID), ManageSysctl: cfg.Sysctl.Manage}
}

// interfaceOf returns the name of the interface with an address, or "" if there
// is none; syncd then reports a problem.
func interfaceOf(addr netip.Addr, near []string) string {
	links, _ := host.ReadInterfaces()
	link, _ := links.With(addr, near)
	return link.Name
}
