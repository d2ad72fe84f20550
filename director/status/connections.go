package status

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/worker"
)

// ConnectionWait waits before a failover for the directors that are still receiving the connections.
type ConnectionWait struct {
	To      string                // the director that takes over; "": any
	Limit   time.Duration         // of the whole wait
	Every   time.Duration         // between two calls of Cluster
	Cluster func() cluster.Status // returns the present state
	Waiting func(director string) // is called before each pause; may be nil
}

// Run returns the last state of the cluster, and a warning for each director that may take over and lacks connections, by name.
func (w ConnectionWait) Run(ctx context.Context) (last cluster.Status, warnings map[string]string) {
	mayTakeOver := func(m cluster.Member) bool { return w.To == "" || w.To == m.Name }
	lacks := func(m cluster.Member) bool { return m.Sync.Lacks() && mayTakeOver(m) }
	receives := func(m cluster.Member) bool { return lacks(m) && m.Sync.State == "receiving" }
	for began := time.Now(); ; {
		last = w.Cluster()
		i := slices.IndexFunc(last.Members, receives)
		if i < 0 || time.Since(began) >= w.Limit {
			break
		}
		if w.Waiting != nil {
			w.Waiting(last.Members[i].Name)
		}
		if !worker.Sleep(ctx, w.Every) {
			break
		}
	}
	warnings = map[string]string{}
	for _, m := range last.Members {
		if lacks(m) {
			warnings[m.Name] = fmt.Sprintf("connections break if %s takes over: %s", m.Name, m.Sync.Reason)
		} else if mayTakeOver(m) && m.Sync != nil && m.Sync.WithoutSNAT != "" {
			warnings[m.Name] = fmt.Sprintf("connections with snat can break if %s takes over (%s)", m.Name, m.Sync.WithoutSNAT)
		}
	}
	return last, warnings
}
