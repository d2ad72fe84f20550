package ability

import (
	"cmp"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
)

const tryPause = 500 * time.Millisecond // between two looks at a try that is under way

// tries records what this director finds out about the Ways while it holds the VIPs.
type tries struct {
	taken map[string]time.Time // by group

	// failed has the keys of the services that it didn't serve even then, while a standby would have. They are not untried
	// again until they serve, or the VIPs would return to this director again and again.
	failed map[string]bool
}

// heldTimes returns Input.held.
func (t tries) heldTimes(election core.Status) map[string]time.Duration {
	held := map[string]time.Duration{}
	for _, g := range election.Groups {
		if g.State.Holds() {
			t.taken[g.Name] = cmp.Or(t.taken[g.Name], time.Now())
			held[g.Name] = time.Since(t.taken[g.Name])
		} else {
			delete(t.taken, g.Name)
			held[g.Name] = 0
		}
	}
	return held
}

// review records the results of a group, and reports whether a try is under way.
func (t tries) review(group string, all directors, self string) (underWay bool) {
	_, holds := t.taken[group]
	if holds {
		lost, _ := all.lacks(self)
		for _, s := range lost {
			t.failed[s.Key] = t.failed[s.Key] || s.Settled && !s.Chosen && has(all[self], s.Key)
		}
	}
	for _, s := range all[self].Services {
		if s.Level >= core.ServesNeighbors {
			delete(t.failed, s.Key)
		}
		underWay = underWay || holds && s.Untried
	}
	return underWay
}
