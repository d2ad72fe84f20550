package movecheck

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/worker"
)

const (
	restartPatience = 5 * time.Second // for a verdict; more than longestAfter
	resultLingers   = 3 * lookEvery   // for a command on another director to fetch it
)

// Finish is for a restart. It returns when the moves away from this director that have begun are judged. One that takes
// too long for that is undone, because the next process would know nothing of it.
func (c *Checker) Finish(ctx context.Context) {
	defer time.AfterFunc(restartPatience, func() { c.overdue.Store(true) }).Stop()
	for c.busy() && worker.Sleep(ctx, holderEvery) {
	}
}

func (c *Checker) busy() bool {
	return slices.ContainsFunc(c.Cluster.Election().Groups, func(g core.GroupStatus) bool {
		k, checked := c.checks.Load(g.Name)
		return g.State == core.Releasing || checked && k.(*check).busy()
	})
}

func (k *check) busy() bool {
	select {
	case <-k.done:
		return k.moved.Load() && time.Since(k.ended) < resultLingers
	default:
		return k.moved.Load()
	}
}

// cancelMove undoes a move without a verdict.
func (c *Checker) cancelMove(ctx context.Context, group, successor string) Result {
	if err := c.undo(ctx, group, successor, c.Name); err != nil {
		return unchecked(successor, fmt.Errorf("%s is restarting, and the VIPs could not go back: %v", c.Name, err))
	}
	text := fmt.Sprintf("the VIPs went back to %s, which had to restart before %s was seen to serve clients", c.Name, successor)
	return Result{Failed: true, Back: true, Text: text}
}
