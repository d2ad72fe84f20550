package cluster

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
)

// env is all that the parts of the loop have in common: the clock, the log, and the way to the core.
type env struct {
	uptime      func() time.Duration // of the machine
	start       time.Time
	startUptime time.Duration

	log        *slog.Logger
	lastLogged map[string]time.Duration // when each error was last logged

	inputs []core.Input // that the core has not processed yet
}

func newEnv(uptime func() time.Duration, log *slog.Logger) *env {
	return &env{uptime: uptime, start: time.Now(), startUptime: uptime(), log: log, lastLogged: make(map[string]time.Duration)}
}

// now returns the time since start. It includes the time in which the machine was suspended,
// so the core handles a suspend like any other stall.
func (e *env) now() time.Duration { return e.uptime() - e.startUptime }

// at converts a recent time of package time, whose clock stops during a suspend, to the clock of now.
func (e *env) at(t time.Time) time.Duration {
	suspended := max(e.now()-time.Since(e.start), 0) // negative if the process pauses between the two
	return t.Sub(e.start) + suspended
}

// wallTime converts a time of now. The clock may have been set since the start, so it counts back from the present.
// Two calls give slightly different results, so a status must keep the first.
func (e *env) wallTime(at time.Duration) time.Time { return time.Now().Add(at - e.now()) }

func (e *env) push(in core.Input) { e.inputs = append(e.inputs, in) }

// warnOnce logs a warning, but the same one once a minute at most.
func (e *env) warnOnce(text string, args ...any) {
	key := text + fmt.Sprint(args...)
	if last, known := e.lastLogged[key]; known && e.now() < last+errorPause {
		return
	}
	if len(e.lastLogged) > maxNotes {
		clear(e.lastLogged)
	}
	e.lastLogged[key] = e.now()
	e.log.Warn(text, args...)
}
