package director

import (
	"context"
	"maps"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/table"
)

// dropTime is the time that the kernel gets to drop the connections of a deleted real server. It does that in the background
// (ip_vs_expire_nodest_conn_flush), and doesn't say when it is done. A server that is added before then gets them back.
// The loop waits meanwhile, so the time must be less than the second that another director waits for an answer.
const dropTime = 500 * time.Millisecond

// recentCuts has the time until which each real server must stay out of the kernel's table.
type recentCuts map[table.Pair]time.Time

// record notes the real servers that the steps have deleted although they had connections, if isCut selects them.
func (c recentCuts) record(steps []table.Step, have table.Have, isCut func(table.Pair) bool) {
	maps.DeleteFunc(c, func(_ table.Pair, until time.Time) bool { return time.Now().After(until) })
	for _, s := range steps {
		deleted := s.Op == table.DeleteReal && !s.Ordered
		if deleted && have.Open(s.Pair()) > 0 && isCut(s.Pair()) {
			c[s.Pair()] = time.Now().Add(dropTime)
		}
	}
}

// await returns when all real servers in want may be in the table.
func (c recentCuts) await(ctx context.Context, want table.State) {
	for p, until := range c {
		if _, returns := want[p.Service].Reals[p.Real]; returns {
			worker.Sleep(ctx, time.Until(until))
		}
	}
}

// mustLoseConnections reports whether a deleted real server was taken out by an operator, or was the writer.
func (l *loop) mustLoseConnections(p table.Pair) bool {
	return l.facts.Reals[p].IsOverridden() || l.run.Virtuals[p.Service].Exclusive
}
