package expire

import (
	"context"
	"maps"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/table"
)

// dropTime is the time that the kernel gets to drop the connections of a deleted real server. It does that in the background
// (ip_vs_expire_nodest_conn_flush), and doesn't say when it is done. A server that is added before then gets them back.
// The loop waits meanwhile, so the time must be less than the second that another director waits for an answer.
const dropTime = 500 * time.Millisecond

// RecentCuts has the time until which each real server must stay out of the kernel's table.
type RecentCuts map[table.Pair]time.Time

// Record notes the real servers that the steps have deleted although they had connections,
// if an operator has taken them out, or if they were writers.
func (c RecentCuts) Record(steps []table.Step, have table.Have, run facts.Running, reals decide.RealServers) {
	maps.DeleteFunc(c, func(_ table.Pair, until time.Time) bool { return time.Now().After(until) })
	for _, s := range steps {
		p := s.Pair()
		cut := s.Op == table.DeleteReal && !s.Ordered && run.Config.Open(have, p) > 0
		if cut && (reals[p].IsOverridden() || run.Virtuals[p.Service].Exclusive) {
			c[p] = time.Now().Add(dropTime)
		}
	}
}

// Await returns when all real servers in want may be in the table.
func (c RecentCuts) Await(ctx context.Context, want table.State) {
	for p, until := range c {
		if _, returns := want[p.Service].Reals[p.Real]; returns {
			worker.Sleep(ctx, time.Until(until))
		}
	}
}
