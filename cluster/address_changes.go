package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

// How long the kernel may take to change VIPs. Adding or renewing a thousand of them takes
// longer than a director may be silent, so the loop doesn't wait for that.
const (
	kernelLimit = time.Second            // to add or remove VIPs, plus core.AddressTime for each
	renewLimit  = 250 * time.Millisecond // to renew those of the shared groups, for which the loop waits
	// handedLimit is how long the loop waits for the removal of VIPs that a successor has.
	// The keeper removes the rest meanwhile.
	handedLimit = 50 * time.Millisecond
)

// changeLimit returns how long the kernel may take to add or remove the VIPs of all groups.
func (o Options) changeLimit() time.Duration {
	return kernelLimit + time.Duration(o.addresses())*core.AddressTime
}

// change is the order that the keeper carries out in the background.
type change struct {
	groups []string          // that wait for the result
	done   chan []vip.Status // nil: there is no such order
	cancel context.CancelFunc
}

// startChange passes an order to the keeper, in place of an earlier one. Its result is
// reported for these groups, and for those that waited for the earlier one.
func (l *loop) startChange(o vip.Order, groups ...string) {
	l.abandonChange()
	ctx, cancel := context.WithCancel(l.ctx)
	done := make(chan []vip.Status, 1)
	groups = slices.Concat(groups, l.change.groups)
	slices.Sort(groups)
	l.change = change{slices.Compact(groups), done, cancel}
	l.tasks.Go(func() {
		statuses, _ := l.host.Apply(ctx, o) // it fails only if the result is no longer needed
		done <- statuses
	})
}

// abandonChange stops waiting for the result of the order. It returns when the keeper has
// received the order, so that it can't replace a later one.
func (l *loop) abandonChange() {
	if c := &l.change; c.done != nil {
		c.cancel()
		<-c.done
		c.done = nil
	}
}

// extendChange passes renewals to a keeper that is still busy with the last order.
func (l *loop) extendChange(o vip.Order) {
	ctx, cancel := context.WithCancel(l.ctx)
	cancel()
	_, _ = l.host.Apply(ctx, o) // it keeps the order, and doesn't wait
}

// finishChange reports the result of the order to the core.
func (l *loop) finishChange(statuses []vip.Status) {
	c := l.change
	c.cancel()
	l.change = change{}
	for _, name := range c.groups {
		if l.holding.leases[name] != nil {
			l.report(name, statuses)
		}
	}
	l.flush()
}

// apply applies an order to the kernel and waits for limit at most. The only error is
// that the kernel takes longer; the keeper continues to try.
func (l *loop) apply(o vip.Order, limit time.Duration) ([]vip.Status, error) {
	l.abandonChange()
	ctx, cancel := context.WithCancel(l.ctx)
	defer time.AfterFunc(limit, cancel).Reset(0) // a stopped timer would still wake the process at its time
	s, err := l.host.Apply(ctx, o)
	if len(l.change.groups) > 0 {
		l.startChange(l.holding.order())
	}
	if err != nil {
		err = tooSlow(limit)
	}
	return s, err
}

func tooSlow(limit time.Duration) error {
	return fmt.Errorf("the kernel did not respond in time (%s)", limit)
}
