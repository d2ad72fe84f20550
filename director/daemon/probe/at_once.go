package probe

import (
	"bytes"
	"context"
	"io"
	"slices"
	"sync"
	"syscall"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/worker"
)

// check is one check of a real server.
type check struct {
	title  string
	run    func(context.Context, io.Writer) (healthy bool)
	queued bool // it has a Spec.Queue

	out     heldOutput
	healthy chan bool
}

// runAll runs the checks of all servers at once, and prints them in their order. A check with a queue runs only when it is
// printed: many that wait in the queue would delay the director's own.
func runAll(ctx context.Context, servers [][]*check, w io.Writer) (unhealthy int, err error) {
	all := slices.Concat(servers...)
	todo := make(chan *check, len(all))
	for _, c := range all {
		c.healthy = make(chan bool, 1)
		if !c.queued {
			todo <- c
		}
	}
	close(todo)
	var workers sync.WaitGroup
	defer workers.Wait()
	for range min(len(todo), atOnce()) {
		workers.Go(func() {
			for c := range todo {
				c.carryOut(ctx)
			}
		})
	}
	for _, checks := range servers {
		healthy := true
		for _, c := range checks {
			c.out.release(w, c.title)
			if c.queued {
				c.carryOut(ctx)
			}
			healthy = <-c.healthy && healthy
		}
		if !healthy {
			unhealthy++
		}
		if ctx.Err() != nil {
			return unhealthy, ctx.Err()
		}
	}
	return unhealthy, nil
}

func (c *check) carryOut(ctx context.Context) {
	defer close(c.healthy)
	defer worker.SideJob("api").Recover()
	if ctx.Err() == nil {
		c.healthy <- c.run(ctx, &c.out)
	}
}

// atOnce leaves most open files to the director: a check needs several.
func atOnce() int {
	var files syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) // after an error, one check runs at a time
	return int(min(max(files.Cur/16, 1), checker.DefaultCommands))
}

// heldOutput keeps what a check writes until it is its turn, and then passes it on at once.
type heldOutput struct {
	mu   sync.Mutex
	held bytes.Buffer
	w    io.Writer // nil: not its turn yet
}

func (o *heldOutput) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.w == nil {
		return o.held.Write(b)
	}
	return o.w.Write(b)
}

func (o *heldOutput) release(w io.Writer, title string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, _ = io.WriteString(w, title+o.held.String()) // a client that has left ends the context
	o.w, o.held = w, bytes.Buffer{}
}
