package sysctl

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/kernel/counters"
	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// The limits are shares of the memory that the connection table could take, see conns.Memory.Share. The part between
// floodLimit and hardLimit is for the clients that come after a flood, whose entries stay for up to tcp_timeout.
const (
	crowdedFrom  = 0.25
	crowdedUntil = 0.2
	floodLimit   = 0.75
	hardLimit    = 0.9

	calmInterval     = time.Second
	crowdedInterval  = 200 * time.Millisecond
	reopenedInterval = 20 * time.Millisecond // for a second after new connections were refused: the flood may go on
)

// MemoryGuard keeps a flood from filling the memory with connections, and never removes a connection. The kernel has no
// limit, and its own defenses (ip_vs_ctl.c, ip_vs_conn.c) don't serve:
//   - Their automatic modes compare amemthresh with the free memory, which the page cache makes small on any machine.
//   - drop_entry also removes established connections that are idle and have had few packets. On a standby, all count as such.
//   - secure_tcp still lets an ACK make an established connection.
//
// So the guard measures the table, and changes sysctls by its conns.Pressure.
type MemoryGuard struct {
	Kernel  table.Kernel
	Config  func() *config.Config
	Changed func() // called when the table becomes crowded, or no longer is
	Log     *slog.Logger

	refused atomic.Pointer[time.Time] // when the table was last found full

	// Only Run uses the fields below.
	level  conns.Pressure
	flood  floodDetector
	saved  guardValues // from before the guard changed them; nil at the level Normal
	disk   worker.Task
	logged map[string]time.Time
}

// Run works until ctx ends, restores the sysctls, and returns nil.
func (g *MemoryGuard) Run(ctx context.Context) error {
	g.adopt(host.ProcSys)
	for pause := time.Duration(0); worker.Sleep(ctx, pause); pause = g.interval() {
		if cfg := g.Config(); len(cfg.Virtuals) == 0 || !cfg.Sysctl.Manage {
			g.update(host.ProcSys, usage{})
		} else if u, err := g.measure(ctx); err == nil {
			g.update(host.ProcSys, u)
		} else if ctx.Err() == nil {
			g.warn("can't measure the memory of the connection table", "err", err)
			g.update(host.ProcSys, usage{})
		}
	}
	g.set(host.ProcSys, conns.Normal)
	return nil
}

func (g *MemoryGuard) interval() time.Duration {
	refused := g.refused.Load()
	switch {
	case g.level == conns.Normal:
		return calmInterval
	case g.level == conns.Crowded && refused != nil && time.Since(*refused) < time.Second:
		return reopenedInterval
	}
	return crowdedInterval
}

// Excuse returns why a failed health check that began at this time says nothing about the real server, or "".
func (g *MemoryGuard) Excuse(began time.Time) string {
	if at := g.refused.Load(); at != nil && began.Before(at.Add(2*crowdedInterval)) && len(g.Config().CheckServices) > 0 {
		return `this director's connection table was full, so it refused checks with path = "vip"`
	}
	return ""
}

// adopt takes over the level that a killed director has left.
func (g *MemoryGuard) adopt(root string) {
	g.logged = map[string]time.Time{}
	if cfg := g.Config(); cfg.Sysctl.Manage && conns.ReadPressure(root) != conns.Normal {
		g.level = conns.Crowded // the first measurement says whether it is full
		g.saved = loadSaved(cfg.Director.StateDir)
	}
}

// usage is the memory of the table.
type usage struct {
	bytes uint64
	share float64
}

// measure returns the table's usage, or an upper bound if that is too small to matter.
func (g *MemoryGuard) measure(ctx context.Context) (usage, error) {
	memory, err := conns.ReadMemory("/proc")
	if bound := memory.Share(memory.Kernel); err != nil || bound < crowdedUntil {
		return usage{memory.Kernel, bound}, err
	}
	size, err := counters.ReadSize(ctx, g.Kernel)
	bytes := size.Entries * conns.EntryBytes
	return usage{bytes, memory.Share(bytes)}, err
}

// decide returns the level that follows from a measurement.
func (g *MemoryGuard) decide(u usage) conns.Pressure {
	limit := hardLimit
	if g.flood.observe(time.Now(), u) {
		limit = floodLimit
	}
	switch {
	case u.share >= limit:
		g.refused.Store(new(time.Now()))
		return conns.Full
	case u.share >= crowdedFrom, g.level != conns.Normal && u.share >= crowdedUntil:
		return conns.Crowded
	}
	return conns.Normal
}

func (g *MemoryGuard) update(root string, u usage) {
	was := g.level
	g.level = g.decide(u)
	g.set(root, g.level)
	if g.level == conns.Full {
		g.warn("the connection table is full, new connections are refused", "memory", percent(u.share))
	}
	switch {
	case was == conns.Normal && g.level != conns.Normal:
		g.Log.Warn("the connection table is crowded, so only SYN packets can create new entries", "memory", percent(u.share))
		g.Changed()
	case was != conns.Normal && g.level == conns.Normal:
		g.Log.Info("the connection table is no longer crowded")
		g.Changed()
	}
}

// set gives the sysctls their values for a level. It also repairs them.
func (g *MemoryGuard) set(root string, level conns.Pressure) {
	want := g.saved
	if level == conns.Normal {
		g.saved = nil
	} else {
		if g.saved == nil {
			g.save(root)
		}
		want = guardValues{sloppyTCP: "0", sloppySCTP: "0", conns.DropRate: "1", conns.DropPacket: "0"}
	}
	if level == conns.Full {
		want[conns.DropPacket] = "3"
	}
	if err := want.set(root); err != nil {
		g.warn("can't limit the connection table", "err", err)
	}
}

// save remembers the present values, also for the next process.
func (g *MemoryGuard) save(root string) {
	dir := g.Config().Director.StateDir
	values := readGuardValues(root)
	if conns.ReadPressure(root) != conns.Normal { // they are those of another director on this machine
		g.saved = loadSaved(dir)
		return
	}
	g.saved = values
	go state.Sysctls.Save(&g.disk, dir, state.JSON(values, "")) // a flood leaves no time to wait
}

// warn logs each message at most once a minute.
func (g *MemoryGuard) warn(message string, attrs ...any) {
	if time.Since(g.logged[message]) >= time.Minute {
		g.logged[message] = time.Now()
		g.Log.Warn(message, attrs...)
	}
}

func percent(share float64) string { return fmt.Sprintf("%.0f%%", 100*share) }
