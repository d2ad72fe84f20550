package worker

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"time"
)

// ExitAfterSignal ends the process if a command doesn't return soon after ctx has ended, for example because it waits
// for a pipe.
func ExitAfterSignal(ctx context.Context) (cancel func()) {
	var canceled atomic.Bool
	context.AfterFunc(ctx, func() {
		if time.Sleep(time.Second); !canceled.Load() {
			fmt.Fprintln(os.Stderr, "ipvsd: interrupted")
			os.Exit(1)
		}
	})
	return func() { canceled.Store(true) }
}
