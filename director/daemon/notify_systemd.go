package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"

	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/table"
)

// notify tells systemd that the daemon is ready, and then regularly that it works, as long as all
// loops respond (WATCHDOG=1 in sd_notify(3)).
func notify(ctx context.Context, d *director.Director, log *slog.Logger) error {
	if cause := d.KernelError(); cause != "" {
		log.Warn("started, but a change in the kernel fails", "err", cause)
	} else {
		log.Info("ready: the kernel's IPVS table is in sync")
	}
	notifySystemd(systemd.SdNotifyReady)
	every := 10 * time.Second
	if limit, err := systemd.SdWatchdogEnabled(false); err == nil && limit > 0 {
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
	notifySystemd(systemd.SdNotifyWatchdog + "\nSTATUS=" + text)
}

// notifySystemd sends a state to systemd. Without systemd it does nothing.
func notifySystemd(state string) { _, _ = systemd.SdNotify(false, state) }
