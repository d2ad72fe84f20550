package cluster

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/gossip/gossiptest"
)

// A panic can end the process only if Run doesn't wait for the loop's tasks.
func TestPanicInElectionLeavesRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := new(rig).options(0, 1)
		o.host = new(lan).host(1)
		o.Gossip.Transport = gossiptest.New(1).Transport(addrOf(0))
		o.Log = slog.New(slog.DiscardHandler)
		n, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		n.post(func(l *loop) {
			l.tasks.Go(func() { <-l.ctx.Done() })
			panic("planted")
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		defer func() {
			if got := recover(); got != "planted" {
				t.Errorf("got the panic %v, want the planted one", got)
			}
			if ctx.Err() != nil {
				t.Error("Run waited for the end of its context")
			}
			time.Sleep(10 * time.Second) // memberlist's last probes
		}()
		_ = n.Run(ctx)
	})
}
