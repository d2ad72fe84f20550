package vip

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// A switch with ARP inspection shuts a port that sends 15 ARP packets in a second. So all ARP packets and neighbor
// discovery messages that can wait share one budget. It leaves room for those of the kernel, and for those that can't wait:
// the requests to the witnesses, and the probes of the election (cluster/core/probe_pace.go).
// The probes and announcements for a VIP that is being added are exempt.
const (
	routineLimit = 4 // packets in the last second up to which a sender goes on if no client waits for it
	repairLimit  = 7 // the same for a packet that repairs a neighbor cache
)

// budget limits the packets in any second.
type budget struct {
	mu   sync.Mutex
	sent []time.Time // oldest first
}

// processBudget is shared by all senders in this process, as the port of the switch is.
var processBudget budget

// budgetWindow is more than a second, because a packet leaves a moment after it was counted.
const budgetWindow = 1050 * time.Millisecond

// take counts n packets if that doesn't exceed limit. Otherwise it returns how long to wait before the next try.
func (b *budget) take(n, limit int) (wait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	b.sent = slices.DeleteFunc(b.sent, func(at time.Time) bool { return now.Sub(at) >= budgetWindow })
	if excess := len(b.sent) + n - limit; excess > 0 {
		return b.sent[excess-1].Add(budgetWindow).Sub(now)
	}
	b.sent = append(b.sent, slices.Repeat([]time.Time{now}, n)...)
	return 0
}

// await waits until it has counted n packets. It returns false if ctx ends first.
func (b *budget) await(ctx context.Context, n, limit int) bool {
	for wait := b.take(n, limit); wait > 0; wait = b.take(n, limit) {
		if !worker.Sleep(ctx, wait) {
			return false
		}
	}
	return true
}

// AwaitTurn waits until the ARP budget allows one NeighborWatcher.Query that is not urgent. It returns false if ctx ends first.
func AwaitTurn(ctx context.Context) bool { return processBudget.await(ctx, 1, routineLimit) }

// budgetAddresses is for how many VIPs the ARP budget is promised.
const budgetAddresses = 20

// budgetsFor returns how many times the budget so many VIPs get. With more than 20, senders go faster instead of taking longer.
func budgetsFor(addrs int) int { return max((addrs+budgetAddresses-1)/budgetAddresses, 1) }

// turnsFor returns an AwaitTurn for probes of so many VIPs.
func turnsFor(addrs int) func(context.Context) bool {
	var sent atomic.Int64
	return func(ctx context.Context) bool { return sent.Add(1)%int64(budgetsFor(addrs)) != 0 || AwaitTurn(ctx) }
}
