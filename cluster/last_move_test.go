package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
)

// Each director knows the last failover, also the one that gave the group away. A first start is none.
func TestLastMove(t *testing.T) {
	both(t, func(t *testing.T, n int) {
		r := newRig(t, n, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(time.Minute)
		for _, f := range r.nodes {
			if m := f.Snapshot().Groups[0].Moved; m != nil {
				t.Errorf("lb%d after the start: %+v", f.index+1, m)
			}
		}
		began := time.Now()
		if _, err := r.nodes[0].Move(context.Background(), core.Failover{Group: "web", To: "lb2"}); err != nil {
			t.Fatal(err)
		}
		r.until(webVIP, "lb2", time.Second)
		time.Sleep(time.Minute)
		for _, f := range r.nodes {
			if m := f.Snapshot().Groups[0].Moved; m == nil || m.From != "lb1" || m.To != "lb2" || m.At.Sub(began).Abs() > time.Second {
				t.Errorf("lb%d: %+v", f.index+1, m)
			}
		}
	})
}
