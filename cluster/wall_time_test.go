package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
)

func TestSilenceAfterTheClockWasSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var uptime time.Duration // it stands still during a Sleep, which is how a step of the clock looks
		w := &witnesses{env: newEnv(func() time.Duration { return uptime }, nil)}
		pair := &Options{Core: core.Config{Quorum: core.Witness, Directors: 2}, Groups: make([]Group, 1)}
		for range 2 {
			time.Sleep(2 * time.Hour)
			for range 10 * time.Second / witnessRetry {
				uptime += witnessRetry
				w.wait.asked(uptime)
			}
			since := w.silence(pair).Since
			if age := time.Since(since); age < witnessSilence || age > 10*time.Second {
				t.Errorf("the silence has lasted for %v, want about 10 s", age)
			}
			time.Sleep(time.Millisecond)
			if got := w.silence(pair).Since; got != since {
				t.Errorf("the silence began at %v, want still %v", got, since)
			}
			w.wait.answered()
		}
	})
}
