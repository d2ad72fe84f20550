package main

import (
	"io"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// maxUnwrittenLog is the number of bytes that wait for a log that hangs. Further lines are dropped.
const maxUnwrittenLog = 8 << 20

// logWriter lets the daemon go on while its log hangs, as journald does when its disk hangs.
// It never waits, because a slow log would delay a failover.
type logWriter struct {
	to      io.Writer
	dropped func(lines int) // called when the log accepts lines again
	task    worker.Task

	mu        sync.Mutex
	unwritten []byte
	lost      int
}

func (w *logWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	if len(w.unwritten) < maxUnwrittenLog {
		w.unwritten = append(w.unwritten, line...)
	} else {
		w.lost++
	}
	w.mu.Unlock()
	return len(line), w.task.Do(0, w.flush)
}

func (w *logWriter) flush() error {
	w.mu.Lock()
	lines, lost := w.unwritten, w.lost
	w.unwritten, w.lost = nil, 0
	w.mu.Unlock()
	_, err := w.to.Write(lines)
	if lost > 0 {
		w.dropped(lost)
	}
	return err
}

// close gives the last lines some time to be written.
func (w *logWriter) close() { _ = w.task.Wait(2 * time.Second) }
