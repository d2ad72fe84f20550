package cluster

import (
	"context"
	"sync"
	"testing"
	"time"
)

// The timer expires again and again, also for a time that has passed.
func TestClock(t *testing.T) {
	c, err := newClock()
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	running.Go(func() { c.run(ctx) })
	<-c.WakeAt(c.Uptime() + time.Hour) // run signals once at its start
	for i := range 100 {
		at := c.Uptime() + time.Duration(i%5-1)*time.Millisecond
		select {
		case <-c.WakeAt(at):
		case <-ctx.Done():
			t.Fatalf("expiry %d is missing", i)
		}
		if early := at - c.Uptime(); early > 0 {
			t.Fatalf("expiry %d is %v early", i, early)
		}
	}
}
