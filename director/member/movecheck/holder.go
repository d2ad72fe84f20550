package movecheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/worker"
)

const (
	holderEvery = 10 * time.Millisecond
	holderWait  = 8 * time.Second // more than a restart or an election takes with any profile
)

// activeDirector returns the director that holds a group, or "" if there is none or it is handing over.
func activeDirector(s core.Status, group string) string {
	i := slices.IndexFunc(s.Groups, func(g core.GroupStatus) bool { return g.Name == group })
	if i < 0 || s.Groups[i].State == core.Releasing {
		return ""
	}
	own := s.Groups[i]
	releasing := func(g core.GroupState) bool { return g.ID == core.ID(group) && g.State == core.Releasing }
	for _, p := range s.Peers {
		if p.Name == own.Holder && slices.ContainsFunc(p.Groups, releasing) {
			return ""
		}
	}
	return cmp.Or(own.Holder, own.Confirmed)
}

// Holder returns the director that holds a group, or "". It waits for the end of a handover or an election.
func (c *Checker) Holder(ctx context.Context, group string) string {
	ctx, cancel := context.WithTimeout(ctx, holderWait)
	defer cancel()
	for {
		if holder := activeDirector(c.Cluster.Election(), group); holder != "" || !worker.Sleep(ctx, holderEvery) {
			return holder
		}
	}
}

// whileHeld returns a context that ends when a director other than the successor holds the group.
func (c *Checker) whileHeld(ctx context.Context, group, successor string) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for worker.Sleep(ctx, lookEvery) {
			if holder := activeDirector(c.Cluster.Election(), group); holder != "" && holder != successor {
				cancel(fmt.Errorf("the VIPs have moved to %s", holder))
			}
		}
	}()
	return ctx, cancel
}
