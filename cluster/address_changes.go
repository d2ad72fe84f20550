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
func (h *heldGroups) startChange(o vip.Order, groups ...string) {
	h.abandonChange()
	ctx, cancel := context.WithCancel(h.ctx)
	done := make(chan []vip.Status, 1)
	groups = slices.Concat(groups, h.change.groups)
	slices.Sort(groups)
	h.change = change{slices.Compact(groups), done, cancel}
	h.tasks.Go(func() {
		statuses, _ := h.host.Apply(ctx, o) // it fails only if the result is no longer needed
		done <- statuses
	})
}

// abandonChange stops waiting for the result of the order. It returns when the keeper has
// received the order, so that it can't replace a later one.
func (h *heldGroups) abandonChange() {
	if c := &h.change; c.done != nil {
		c.cancel()
		<-c.done
		c.done = nil
	}
}

// extendChange passes renewals to a keeper that is still busy with the last order.
func (h *heldGroups) extendChange(o vip.Order) {
	ctx, cancel := context.WithCancel(h.ctx)
	cancel()
	_, _ = h.host.Apply(ctx, o) // it keeps the order, and doesn't wait
}

// finishChange reports the result of the order to the core.
func (h *heldGroups) finishChange(statuses []vip.Status) {
	c := h.change
	c.cancel()
	h.change = change{}
	for _, name := range c.groups {
		if h.leases[name] != nil {
			h.report(name, statuses)
		}
	}
}

// apply applies an order to the kernel and waits for limit at most. The only error is
// that the kernel takes longer; the keeper continues to try.
func (h *heldGroups) apply(o vip.Order, limit time.Duration) ([]vip.Status, error) {
	h.abandonChange()
	ctx, cancel := context.WithCancel(h.ctx)
	defer time.AfterFunc(limit, cancel).Reset(0) // a stopped timer would still wake the process at its time
	s, err := h.host.Apply(ctx, o)
	if len(h.change.groups) > 0 {
		h.startChange(h.order())
	}
	if err != nil {
		err = tooSlow(limit)
	}
	return s, err
}

func tooSlow(limit time.Duration) error {
	return fmt.Errorf("the kernel did not respond in time (%s)", limit)
}
