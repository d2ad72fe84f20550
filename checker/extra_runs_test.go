package checker

import (
	"context"
	"testing"
	"time"
)

// However often a check is asked for, a slow server gets only one beside the scheduled ones.
func TestOneExtraRunAtATime(t *testing.T) {
	ids := []ID{"a"}
	for name, ask := range map[string]func(*Checker, context.Context){
		"Recheck":  func(c *Checker, ctx context.Context) { c.Recheck(ctx, ids[0]) },
		"CheckNow": func(c *Checker, ctx context.Context) { c.CheckNow(ctx, ids) },
		"Confirm":  func(c *Checker, ctx context.Context) { c.Confirm(ctx, ids) },
	} {
		t.Run(name, func(t *testing.T) {
			c := startChecker(t, Options{})
			l, addr := listenTCP(t)
			spec := &Spec{Type: HTTP, Target: addr, Interval: time.Hour, Timeout: time.Minute}
			c.Set([]Watch{{ID: ids[0], Spec: spec}})
			first, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			first.Close()
			for c.States()[ids[0]] != Down {
				<-c.Changed()
			}
			for range 3 {
				ask(c, t.Context()) // the server accepts no further connection, so each run lasts
			}
			runs := make(chan uint8, 1)
			count := func(s *schedule) { runs <- s.all[ids[0]][0].job.Load().extraRuns }
			if err := c.do(t.Context(), count); err != nil {
				t.Fatal(err)
			}
			if got := <-runs; got != 1 {
				t.Errorf("got %d extra runs, want 1", got)
			}
		})
	}
}
