package worker

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"time"
)

const (
	maxRestartPause = 30 * time.Second
	crashLasts      = 90 * time.Second // longer than that pause, and than the usual time between two scrapes
	stackInterval   = time.Minute      // between two log entries for the same panic, which each request may cause
)

// SideJob names work that clients don't depend on, such as the dashboard. A panic in it doesn't end the process: it is
// logged with its stack, and Crashes reports it.
//
// Each goroutine of a side job needs Run, Do or Recover, and so does each function that a vital loop calls in it.
// The job must release its locks, and those who wait for it, with defer.
type SideJob string

// Run calls loop and returns its result. After a panic, it ends the context of that call, pauses, and calls loop again.
// The end of ctx cuts the pause short, so that loop can do its last work.
func (j SideJob) Run(ctx context.Context, loop func(context.Context) error) (err error) {
	for pause := retryPause; ; pause = min(2*pause, maxRestartPause) {
		began := time.Now()
		once, cancel := context.WithCancel(ctx)
		crash := j.Do(func() { err = loop(once) })
		cancel()
		if crash == nil || ctx.Err() != nil {
			return err
		}
		if time.Since(began) > crashLasts {
			pause = retryPause
		}
		Sleep(ctx, pause)
	}
}

// Do calls f once. It returns an error if f panics.
func (j SideJob) Do(f func()) (err error) {
	defer j.Recover()
	err = crashError(j) // the result unless f returns
	f()
	return nil
}

// Recover ends a panic of the function that has deferred it.
func (j SideJob) Recover() {
	value := recover()
	if value == nil {
		return
	}
	var from callers
	runtime.Callers(0, from[:])
	reason := fmt.Sprintf("%.200s", fmt.Sprint(value))
	if log := recordCrash(j, reason, from); log != nil {
		log.Error("side job crashed, balancing continues", "job", string(j), "panic", reason, "stack", string(debug.Stack()))
	}
}

type crashError SideJob

func (e crashError) Error() string { return "bug in ipvsd, please report it: panic in " + string(e) }

// Crash is a series of panics of a side job.
type Crash struct {
	Job    SideJob
	Reason string    // the value of the latest panic
	Since  time.Time // of the first one

	latest time.Time
}

func (c Crash) isOver() bool { return time.Since(c.latest) >= crashLasts }

// callers identifies the place of a panic.
type callers [16]uintptr

// crashes belongs to the process, as a panic does.
var crashes = struct {
	sync.Mutex
	log    *slog.Logger
	byJob  map[SideJob]Crash
	logged map[callers]time.Time
}{byJob: map[SideJob]Crash{}, logged: map[callers]time.Time{}}

// ReportCrashesTo sets the log for the panics of side jobs, and forgets earlier ones. nil means the default of package slog.
func ReportCrashesTo(log *slog.Logger) {
	crashes.Lock()
	defer crashes.Unlock()
	crashes.log = log
	clear(crashes.byJob)
	clear(crashes.logged)
}

// Crashes returns the side jobs of this process that have panicked in the last 90 s, sorted by name.
func Crashes() (list []Crash) {
	crashes.Lock()
	defer crashes.Unlock()
	for _, c := range crashes.byJob {
		if !c.isOver() {
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(a, b Crash) int { return cmp.Compare(a.Job, b.Job) })
	return list
}

// recordCrash returns the log for the panic, or nil if the same one was logged recently.
func recordCrash(job SideJob, reason string, from callers) *slog.Logger {
	crashes.Lock()
	defer crashes.Unlock()
	now := time.Now()
	crash := Crash{Job: job, Reason: reason, Since: now, latest: now}
	before := crashes.byJob[job]
	if !before.isOver() {
		crash.Since = before.Since
	}
	crashes.byJob[job] = crash
	if !before.isOver() && now.Sub(crashes.logged[from]) < stackInterval {
		return nil
	}
	crashes.logged[from] = now
	return cmp.Or(crashes.log, slog.Default())
}
