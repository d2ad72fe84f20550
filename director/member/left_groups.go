package member

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/clients/deadconns"
)

const (
	// goneTime is how long another director must hold a group before the connections to programs on this one are reset.
	// They survive if the group returns earlier.
	goneTime = 5 * time.Second

	reviewEvery = 250 * time.Millisecond
)

// leftGroups has the groups that this process has held, and whose connections it has not reset since.
// Each has the time since which another director holds it, or zero.
type leftGroups map[string]time.Time

// update returns the groups that are gone for good, and forgets them.
func (l leftGroups) update(groups []core.GroupStatus, mayReturn func(group string) bool, now time.Time) (gone []string) {
	maps.DeleteFunc(l, func(name string, _ time.Time) bool {
		return !slices.ContainsFunc(groups, func(g core.GroupStatus) bool { return g.Name == name })
	})
	for _, g := range groups {
		since, wasHeld := l[g.Name]
		switch {
		case g.State.Holds(), wasHeld && g.Holder == "":
			l[g.Name] = time.Time{}
		case !wasHeld:
		case since.IsZero():
			l[g.Name] = now
		case now.Sub(since) >= goneTime && !mayReturn(g.Name):
			delete(l, g.Name)
			gone = append(gone, g.Name)
		}
	}
	return gone
}

// waits reports whether time alone can make update return a group.
func (l leftGroups) waits() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(l)), func(since time.Time) bool { return !since.IsZero() })
}

// resetLeftConnections resets the connections on the VIPs of each group that has left this director, until ctx ends.
func (m *Member) resetLeftConnections(ctx context.Context) error {
	var resets sync.WaitGroup
	defer resets.Wait()
	left := leftGroups{}
	for {
		gone := left.update(m.Election().Groups, m.moves.MayTakeBack, time.Now())
		for _, g := range m.cfg.Load().Groups {
			if slices.Contains(gone, g.Name) {
				resets.Go(func() { deadconns.ResetOn(ctx, g.VIPs, m.log) })
			}
		}
		var review <-chan time.Time
		if left.waits() {
			review = time.After(reviewEvery)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.electionChanged:
		case <-review:
		}
	}
}
