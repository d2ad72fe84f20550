package movecheck

import (
	"context"
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// checkAfterHook lets the holder's hook end before the successor's begins. Otherwise a route could end up on the standby.
func (c *Checker) checkAfterHook(ctx context.Context, k *check) Result {
	began := time.Now()
	for c.HookRuns != nil && c.HookRuns(k.group) && time.Since(began) < longestHook {
		if !worker.Sleep(ctx, 50*time.Millisecond) || activeDirector(c.Cluster.Election(), k.group) != c.Name {
			k.ready()
			return Result{} // a stop, a fault or a forced failover has moved the group
		}
	}
	waited := time.Since(began)
	r := c.check(ctx, k)
	if r.Text != "" && waited >= time.Second {
		r.Text += fmt.Sprintf("; the move waited %.0f s for the active hook of %s", waited.Seconds(), c.Name)
	}
	return r
}
