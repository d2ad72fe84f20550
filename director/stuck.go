package director

import (
	"context"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/event"
)

// stuckAfter is far more than the longest round takes, which is the first one with a large table.
const stuckAfter = 10 * time.Second

// watchLoops finds out which loops are stuck, until ctx ends.
func (d *Director) watchLoops(ctx context.Context) {
	for worker.Sleep(ctx, resyncInterval) {
		limited, cancel := context.WithTimeout(ctx, stuckAfter)
		stuck := d.Hung(limited)
		cancel()
		if ctx.Err() != nil || slices.Equal(stuck, *d.stuck.Load()) {
			continue
		}
		d.stuck.Store(&stuck)
		if d.opts.OnStuck != nil {
			d.opts.OnStuck(len(stuck) > 0)
		}
		e := event.Event{Kind: event.Daemon, After: "stuck", Text: "an event loop of the director is stuck."}
		if len(stuck) > 0 {
			d.opts.Log.Error("event loop is stuck", "loops", stuck)
		} else {
			e.After, e.Text = "responds", "all event loops of the director respond again."
			d.opts.Log.Info("event loops respond again")
		}
		d.opts.Journal.Record(e)
	}
}
