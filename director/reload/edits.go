package reload

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/ipvsd/ipvsd/checker/command"
	"github.com/ipvsd/ipvsd/cluster/worker"
)

// callbackTimeout ends a callback that hangs, such as an scp to a machine that is down.
const callbackTimeout = 10 * time.Minute

const callbackDuty worker.Duty = "callback"

// reportEdit acts if the content of the file has changed. The callback also runs without
// autoreload, after a signal, and for a file with errors.
func (r *Reloader) reportEdit(ctx context.Context, c callbacks) {
	if r.running.Traits.Callback == "" {
		callbackDuty.Forget()
	}
	if !r.onDisk.settled() {
		return
	}
	r.onDisk.loaded = r.onDisk.last
	_, err := os.Stat(r.o.File)
	worker.Duty("config_file").Report(err)
	if err != nil {
		r.o.Log.Warn("the configuration file is gone, the running configuration stays", "err", err)
		return
	}
	r.o.Log.Info("the configuration file has changed on disk", "file", r.o.File)
	if r.o.Changed != nil {
		r.o.Changed(r.running.Director.AutoReload)
	}
	if r.running.Director.AutoReload {
		r.reload(ctx, "the file changed")
	}
	if program := r.running.Traits.Callback; program != "" {
		select {
		case c.next <- program:
		default: // the one that waits will see the new file
		}
	}
}

// callbacks runs one callback at a time, so that no reload waits for it.
type callbacks struct {
	next chan string
	stop func()
}

func (r *Reloader) startCallbacks(ctx context.Context) callbacks {
	ctx, cancel := context.WithCancel(ctx)
	next, done := make(chan string, 1), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-ctx.Done():
				return
			case program := <-next:
				err := runCallback(ctx, program, r.o.File)
				callbackDuty.Report(err)
				if err != nil {
					r.o.Log.Warn("the callback failed", "program", program, "err", err)
				}
			}
		}
	}()
	return callbacks{next, func() { cancel(); <-done }}
}

func runCallback(ctx context.Context, program, file string) error {
	file, err := filepath.Abs(file) // programs run in /
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callbackTimeout)
	defer cancel()
	argv := []string{"/usr/bin/env", program, file} // env also runs a script without #!
	end, err := command.Run(ctx, command.Command{Argv: argv, Gentle: true})
	if err == nil && !end.State.Success() {
		err = fmt.Errorf("%s: %s", end.State, end.Output)
	}
	return err
}
