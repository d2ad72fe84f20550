// Package notify runs hook programs, sends mail and calls a webhook when a real server, a virtual service or the
// director's role changes. Package director decides which changes count.
//   - run_hooks.go: the queue of programs, which runs it leaves out, their retries, what a stop does to them, and how
//     much of their output is logged (package director: what they are told)
//   - outbox.go: how changes are collected for one message, and when it is sent, retried, repeated and given up;
//     mailer.go and webhook.go have their times; webhook_json.go: the JSON, and its text for chats
//   - failed_hooks.go, failed_messages.go: which failures the status shows, and when they end
//   - mail_text.go: subject and text, and how many changes it lists (package director: which servers serve now)
//   - smtp.go: talks to the mail server: login, encryption and its certificate, and which errors are final
package notify

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/checker/command"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	maxQueuedRuns   = 1000            // queued runs, one per object
	maxRetryDelay   = time.Minute     // between two tries
	minEndlessDelay = time.Second     // between two tries of a required program that has used up its retries
	shutdownTimeout = 3 * time.Second // for queued runs when the daemon stops
	maxLoggedOutput = 256             // bytes of a program's output in the log
)

const hooksJob worker.SideJob = "hooks"

// Program is a command with its time limit and retries.
type Program struct {
	Argv    []string // nil: run nothing; only cancel queued runs of the same object
	Timeout time.Duration
	Retries int           // after the first try failed
	Pause   time.Duration // before the first retry; doubles with each further retry, up to one minute

	Capabilities bool // the program keeps the daemon's capabilities
	Required     bool // clients depend on it: a failure is critical, and Retries is no limit
}

// HookRun is a program run for an object whose state has changed.
type HookRun struct {
	Event         string // event name, in the log and in IPVSD_EVENT
	Object        string // the object whose state changed
	Before, State string // Before: the state that its program last received; "": always run
	Program       Program
	Env           []string

	Service table.ServiceKey // the virtual service of the object, if it has one
	Label   string           // words for people, if Object has a firewall mark in place of addresses
}

func (c HookRun) label() string { return cmp.Or(c.Label, c.Object) }

// Hooks runs the programs that the configuration file names for events, one
// after the other. Callers add a run and never block.
//
// For each object, only the newest state is queued. If a real server goes down
// and comes back while the queue is busy, no program runs for it. If a program
// fails, the retry uses the newest state, never an older one.
type Hooks struct {
	log  *slog.Logger
	wake worker.Signal

	mu            sync.Mutex
	waiting       map[string]queuedRun // by object
	number        uint64
	dropped       int    // since the last log line about dropped runs
	running       string // the object whose program is running
	retryCanceled bool   // the state of that object has changed again, to one without a program: don't retry

	failed    map[string]*failedRun // by object
	programOf func(HookRun) Program // see SetPrograms
}

type queuedRun struct {
	HookRun
	number uint64 // runs that are due at the same time start in this order
	due    time.Time
	tries  int
}

func (w queuedRun) hasTriesLeft() bool { return w.Program.Required || w.tries <= w.Program.Retries }

// NewHooks returns an empty queue.
func NewHooks(log *slog.Logger) *Hooks {
	return &Hooks{
		log: log, wake: worker.NewSignal(), waiting: map[string]queuedRun{}, failed: map[string]*failedRun{},
		programOf: func(c HookRun) Program { return c.Program },
	}
}

// Enqueue adds a run. It replaces a queued run of the same object.
func (q *Hooks) Enqueue(c HookRun) {
	defer hooksJob.Recover()
	q.mu.Lock()
	defer q.mu.Unlock()
	old, was := q.waiting[c.Object]
	delete(q.waiting, c.Object)
	if f := q.failed[c.Object]; f != nil {
		f.outdated = f.Event != c.Event
	}
	if was && old.tries == 0 {
		if c.Before = old.Before; c.Before == c.State && c.Before != "" && !c.Program.Required {
			return // the object is back in its previous state, and no program ran in between
		}
	}
	if len(c.Program.Argv) == 0 {
		q.retryCanceled = q.retryCanceled || c.Object == q.running
		delete(q.failed, c.Object)
		return
	}
	if len(q.waiting) >= maxQueuedRuns && c.Before != "" { // a start may bring a first result for each real server
		q.dropped++
		q.recordFailure(queuedRun{HookRun: c}, "not run, too many hooks are queued")
	} else {
		q.number++
		q.waiting[c.Object] = queuedRun{HookRun: c, number: q.number, due: time.Now()}
	}
	q.wake.Set()
}

// Pending reports whether the program for an object runs, or waits for its first try.
func (q *Hooks) Pending(object string) bool {
	defer hooksJob.Recover()
	q.mu.Lock()
	defer q.mu.Unlock()
	w, waits := q.waiting[object]
	return q.running == object || waits && w.tries == 0
}

// Run runs queued programs until ctx ends. Runs that still wait for their first
// try then get 3 s more, so that the last role change is also reported.
func (q *Hooks) Run(ctx context.Context) error {
	work, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(shutdownTimeout, stop) })()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		q.logDropped()
		w, next, ok := q.take(time.Now(), ctx.Err() != nil)
		switch {
		case ok && work.Err() == nil:
			q.run(work, w)
			continue
		case ok:
			q.log.Warn("hook not run, the director is stopping", "event", w.Event, "object", w.label())
			continue
		case ctx.Err() != nil:
			return nil
		case !next.IsZero():
			timer.Reset(time.Until(next))
		}
		select {
		case <-ctx.Done():
		case <-q.wake:
		case <-timer.C:
		}
	}
}

// take removes and returns the oldest run that is due. If there is none, next
// is the time when one will be. When last is set, retries are discarded.
func (q *Hooks) take(now time.Time, last bool) (w queuedRun, next time.Time, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.running = ""
	for object, o := range q.waiting {
		switch {
		case last && o.tries > 0:
			delete(q.waiting, object)
		case o.due.After(now):
			if next.IsZero() || o.due.Before(next) {
				next = o.due
			}
		case !ok || o.number < w.number:
			w, ok = o, true
		}
	}
	if ok {
		delete(q.waiting, w.Object)
		q.running, q.retryCanceled = w.Object, false
	}
	return w, next, ok
}

// run tries once. If the program fails, it queues a retry, unless there is a
// newer state for the object.
func (q *Hooks) run(ctx context.Context, w queuedRun) {
	w.tries++
	var out, problem string
	if err := hooksJob.Do(func() { out, problem = w.exec(ctx) }); err != nil {
		problem = err.Error()
	}
	attrs := []any{"event", w.Event, "object", w.label(), "command", w.Program.Argv[0], "try", w.tries, "output", out}
	if problem == "" {
		q.recordSuccess(w.Object)
		q.log.Info("hook", attrs...)
		return
	}
	attrs = append(attrs, "err", problem)
	pause := min(w.Program.Pause<<min(w.tries-1, 16), max(maxRetryDelay, w.Program.Pause))
	if w.tries > w.Program.Retries {
		pause = max(pause, minEndlessDelay)
	}
	if again, newer := q.retry(w, pause, problem); again {
		q.log.Warn("hook failed, retrying", append(attrs, "next", pause)...)
	} else {
		q.log.Error("hook failed, no more retries", append(attrs, "newer", newer)...)
	}
}

// retry records a failure and queues the run again, unless it has no tries left or its object has a newer state.
func (q *Hooks) retry(w queuedRun, pause time.Duration, problem string) (again, newer bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	_, newer = q.waiting[w.Object]
	newer = newer || q.retryCanceled
	q.running = ""
	w.Program = q.programOf(w.HookRun) // a reload may have changed it during the run
	if q.retryCanceled || len(w.Program.Argv) == 0 {
		return false, newer
	}
	q.recordFailure(w, problem)
	again = !newer && w.hasTriesLeft() && len(q.waiting) < maxQueuedRuns
	if again {
		w.due = time.Now().Add(pause)
		q.waiting[w.Object] = w
	}
	return again, newer
}

// exec runs the program. problem is "" if the exit status is 0.
func (w queuedRun) exec(ctx context.Context) (output, problem string) {
	ctx, cancel := context.WithTimeout(ctx, w.Program.Timeout)
	defer cancel()
	env := append([]string{"IPVSD_EVENT=" + w.Event, "IPVSD_PREVIOUS=" + w.Before}, w.Env...)
	for i, e := range env {
		env[i] = strings.ReplaceAll(e, "\x00", "") // the kernel doesn't allow NUL bytes in the environment
	}
	end, err := command.Run(ctx, command.Command{Argv: w.Program.Argv, Env: env, Capabilities: w.Program.Capabilities})
	switch {
	case err != nil:
		return "", err.Error()
	case ctx.Err() == context.DeadlineExceeded && end.Status().Signaled():
		problem = "timeout after " + w.Program.Timeout.String() + ", killed"
	case !end.State.Success():
		problem = end.State.String()
	}
	text := strings.TrimSpace(end.Output)
	return text[max(0, len(text)-maxLoggedOutput):], problem
}

func (q *Hooks) takeDropped() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := q.dropped
	q.dropped = 0
	return n
}

func (q *Hooks) logDropped() {
	if n := q.takeDropped(); n > 0 {
		q.log.Error("hooks dropped, too many are queued", "dropped", n, "waiting", maxQueuedRuns)
	}
}

// HookProgram returns the hook program for a command in the configuration.
func HookProgram(cfg *config.Config, command string, p config.RetryPolicy) Program {
	out := Program{Timeout: p.Timeout, Retries: p.Retries, Pause: p.RetryInterval, Capabilities: cfg.Director.InheritCapabilities}
	if command != "" {
		out.Argv = strings.Split(command, "\x00")
	}
	return out
}
