package sysctl

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/internal/conns"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// The limits are shares of the memory that would be available without the connection table.
const (
	crowdedFrom  = 0.25
	crowdedUntil = 0.2
	fullFrom     = 0.75

	calmInterval    = time.Second
	crowdedInterval = 200 * time.Millisecond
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
	saved  map[host.Sysctl]string // the values from before the guard changed them
	logged map[string]time.Time
}

// Run works until ctx ends, restores the sysctls, and returns nil.
func (g *MemoryGuard) Run(ctx context.Context) error {
	g.adopt(host.ProcSys)
	for pause := time.Duration(0); worker.Sleep(ctx, pause); {
		if cfg := g.Config(); len(cfg.Virtuals) == 0 || !cfg.Sysctl.Manage {
			g.update(host.ProcSys, 0)
		} else if share, err := g.measure(ctx); err == nil {
			g.update(host.ProcSys, share)
		} else if ctx.Err() == nil {
			g.warn("can't measure the memory of the connection table", "err", err)
			g.update(host.ProcSys, 0)
		}
		if pause = calmInterval; g.level != conns.Normal {
			pause = crowdedInterval
		}
	}
	g.set(host.ProcSys, conns.Normal)
	return nil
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
	g.saved, g.logged = map[host.Sysctl]string{}, map[string]time.Time{}
	if g.Config().Sysctl.Manage {
		if g.level = conns.ReadPressure(root); g.level != conns.Normal {
			g.saved[conns.DropRate], g.saved[conns.DropPacket] = "10", "0" // the kernel's defaults
		}
	}
}

// measure returns the table's share of the memory, or an upper bound if that is too small to matter.
func (g *MemoryGuard) measure(ctx context.Context) (float64, error) {
	memory, err := conns.ReadMemory("/proc")
	if bound := memory.Share(memory.Kernel); err != nil || bound < crowdedUntil {
		return bound, err
	}
	size, err := conns.ReadSize(ctx, g.Kernel)
	return memory.Share(size.Entries * conns.EntryBytes), err
}

func (g *MemoryGuard) update(root string, share float64) {
	was := g.level
	switch {
	case share >= fullFrom:
		g.level = conns.Full
		g.refused.Store(new(time.Now()))
		g.warn("the connection table is full, new connections are refused", "memory", percent(share))
	case share >= crowdedFrom || was != conns.Normal && share >= crowdedUntil:
		g.level = conns.Crowded
	default:
		g.level = conns.Normal
	}
	g.set(root, g.level)
	switch {
	case was == conns.Normal && g.level != conns.Normal:
		g.Log.Warn("the connection table is crowded, only a SYN makes a connection", "memory", percent(share))
		g.Changed()
	case was != conns.Normal && g.level == conns.Normal:
		g.Log.Info("the connection table is no longer crowded")
		g.Changed()
	}
}

// set gives the sysctls their values for a level. It also repairs them.
func (g *MemoryGuard) set(root string, level conns.Pressure) {
	mode := "0"
	if level == conns.Full {
		mode = "3"
	}
	// The kernel reads the rate when the mode is set.
	for _, s := range []Setting{{conns.DropRate, "1", ""}, {conns.DropPacket, mode, ""}, {sloppyTCP, "0", ""}, {sloppySCTP, "0", ""}} {
		saved, changed := g.saved[s.Key]
		if level == conns.Normal && !changed {
			continue
		}
		old, err := s.Key.Get(root)
		if level == conns.Normal {
			s.Value = saved
			delete(g.saved, s.Key)
		} else if err == nil && !changed && (old != s.Value || s.Key == conns.DropPacket) {
			g.saved[s.Key] = old
		}
		if err == nil && old != s.Value {
			if err := s.Key.Set(root, s.Value); err != nil {
				g.warn("sysctl not set", "key", s.Key.String(), "err", err)
			}
		}
	}
}

// warn logs each message at most once a minute.
func (g *MemoryGuard) warn(message string, attrs ...any) {
	if time.Since(g.logged[message]) >= time.Minute {
		g.logged[message] = time.Now()
		g.Log.Warn(message, attrs...)
	}
}

func percent(share float64) string { return fmt.Sprintf("%.0f%%", 100*share) }
