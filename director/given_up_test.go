package director_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/ipvs/ipvstest"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestAnswerAfterTheTimeLimit: the kernel keeps the loop busy for longer than two requests may wait.
func TestAnswerAfterTheTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kernel := ipvstest.New()
		b := drained(t, kernel, webConfig(true))
		kernel.Count(pair(web1), table.Counters{Active: 2})
		kernel.FailStep(func(table.Step) error { time.Sleep(500 * time.Millisecond); return nil })
		ask := func(wish override.Action, real string) string {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			return b.d.Override(ctx, override.Request{Wish: wish, Real: real}).Error
		}
		taken := make(chan string)
		go func() { taken <- ask(override.Drain, real1) }()
		synctest.Wait()
		if refusal := ask(override.Disable, real2); !strings.Contains(refusal, "nothing was changed") {
			t.Errorf("the request that the loop has not taken: %q", refusal)
		}
		if refusal := <-taken; refusal != "" {
			t.Errorf("the request that the loop has taken: %q", refusal)
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		for range 20 {
			synctest.Wait()
			b.d.Override(gone, override.Request{Wish: override.Disable, Real: real2})
		}
		time.Sleep(time.Minute)
		b.want("later", map[string]uint32{real1: 0, real2: 5})
	})
}
