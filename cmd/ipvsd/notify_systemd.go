package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/table"
)

// notify tells systemd that the daemon is ready, and then regularly that it works, as long as all
// loops respond (WATCHDOG=1 in sd_notify(3)).
func notify(ctx context.Context, d *director.Director, log *slog.Logger) error {
	if cause := d.Status(ctx).Kernel.Error; cause != "" {
		log.Warn("started, but a change of the kernel fails", "err", cause)
	} else {
		log.Info("ready: the kernel's table is as wanted")
	}
	notifySystemd(daemon.SdNotifyReady)
	every := 10 * time.Second
	if limit, err := daemon.SdWatchdogEnabled(false); err == nil && limit > 0 {
		every = limit / 3
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		notifyWatchdog(ctx, d, log)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func notifyWatchdog(ctx context.Context, d *director.Director, log *slog.Logger) {
	wait, cancel := context.WithTimeout(ctx, 10*time.Second) // a loop that does not respond until then is hung
	defer cancel()
	if hung := d.Hung(wait); len(hung) > 0 && ctx.Err() == nil {
		log.Error("event loop not responding, systemd watchdog not notified", "loops", hung)
		return
	}
	up, reals := d.CountReals()
	text := fmt.Sprintf("%d of %s up", up, table.Count(reals, "real server"))
	if reals == 0 {
		text = map[bool]string{true: "active", false: "standby"}[d.Active()]
	}
	notifySystemd(daemon.SdNotifyWatchdog + "\nSTATUS=" + text)
}

// notifySystemd sends a state to systemd. Without systemd it does nothing.
func notifySystemd(state string) { _, _ = daemon.SdNotify(false, state) }

// limitMemory makes the garbage collector run more often: for large configurations, because most
// of the heap lives as long as they do and needs little headroom, and near the memory limit of the
// systemd unit (MemoryMax), before the kernel kills the daemon.
func limitMemory(reals int) {
	switch {
	case os.Getenv("GOGC") != "" || reals <= 150: // with few real servers, the first collection comes after the start
	case reals <= 1500:
		debug.SetGCPercent(50)
	case reals <= 5000:
		debug.SetGCPercent(25)
	default:
		debug.SetGCPercent(12)
	}
	if limit := cgroupMemory("/"); limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit / 4 * 3) // external checks and hooks need memory, too
	}
}

// cgroupMemory returns the memory limit of this process's control group in bytes, or 0 if
// there is no limit or no cgroup v2.
func cgroupMemory(root string) int64 {
	groups, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	_, after, _ := strings.Cut("\n"+string(groups), "\n0::")
	group, _, _ := strings.Cut(after, "\n")
	text, _ := os.ReadFile(filepath.Join(root, "sys/fs/cgroup", group, "memory.max"))
	limit, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // "max" gives 0: no limit
	return limit
}
