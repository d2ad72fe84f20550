package director

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/notify"
	"github.com/ipvsd/ipvsd/director/round/report"
	"github.com/ipvsd/ipvsd/director/table"
)

// runNotifiers starts the goroutines that run hooks, send mail and write the
// journal. Call the returned function after the loop has ended, so that the
// stop is reported too.
func (d *Director) runNotifiers() (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	all.Go(func() { _ = worker.SideJob("hooks").Run(ctx, d.hooks.Run) })
	all.Go(func() { _ = worker.SideJob("mail").Run(ctx, d.mailer.Run) })
	all.Go(func() { _ = worker.SideJob("webhook").Run(ctx, d.webhook.Run) })
	if d.opts.Journal != nil {
		all.Go(func() { _ = d.opts.Journal.Run(ctx) })
	}
	return func() { cancel(); all.Wait() }
}

// isResponsible reports whether this director sends the notifications about a
// virtual service.
func (d *Director) isResponsible(key table.ServiceKey) bool {
	return d.opts.Cluster == nil || d.opts.Cluster.IsResponsible(key)
}

// NotifyRole queues mail and the webhook for a change of this director's role. Any goroutine may call it, and it doesn't block.
func (d *Director) NotifyRole(e cluster.RoleChange) {
	email, phase := d.Config().Email, config.Running
	if e.From == cluster.Starting {
		phase = config.Starting
	}
	c := notify.Change{
		Role: notify.RoleChange{Group: e.Group, From: string(e.From), To: string(e.To), Holder: e.Holder},
		To:   report.RoleMailTo(email), Reason: e.Reason, Since: e.Time, Muted: !slices.Contains(email.Only, phase),
	}
	d.mailer.Enqueue(c)
	d.webhook.Enqueue(c)
}

// NotifyRollback queues mail and the webhook for a trial that has failed. Any goroutine may call it, and it doesn't block.
func (d *Director) NotifyRollback(reason string) {
	email := d.Config().Email
	c := notify.Change{Rollback: true, To: email.To, Reason: reason, Since: time.Now(), Muted: !slices.Contains(email.Only, config.Running)}
	d.mailer.Enqueue(c)
	d.webhook.Enqueue(c)
}

// clusterEventsDelay is the time from a change to the snapshot of the addresses and the
// cluster, which publish their state but no events. A failover is usually over by then.
// Member records role changes itself.
const clusterEventsDelay = 500 * time.Millisecond

// recordClusterEvents writes changes of the addresses and the cluster to the journal until
// ctx ends.
func (d *Director) recordClusterEvents(ctx context.Context) {
	var before member.Snapshot
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.opts.Addresses.Updated():
		}
		if !worker.Sleep(ctx, clusterEventsDelay) {
			return
		}
		var now member.Snapshot
		if d.opts.Cluster != nil {
			now = d.opts.Cluster.Snapshot()
		} else {
			now.Addresses = d.opts.Addresses.Status()
		}
		d.opts.Journal.Record(member.Changes(before, now)...)
		before = now
	}
}
