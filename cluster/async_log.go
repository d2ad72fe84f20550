package cluster

import (
	"context"
	"log/slog"
	"sync/atomic"
)

// asyncLog writes log lines in a separate goroutine: a full pipe or a slow
// journal must not delay a failover.
type asyncLog struct {
	last    slog.Handler
	lines   chan func()
	dropped atomic.Int64 // lines that did not fit and were not reported yet
}

// maxLines is how many lines may wait: a failover logs two for each VIP. Further lines are
// counted and dropped.
const maxLines = 10_000

func newAsyncLog(h slog.Handler) *asyncLog {
	return &asyncLog{last: h, lines: make(chan func(), maxLines)}
}

// run writes log lines until ctx ends, and then the remaining ones.
func (l *asyncLog) run(ctx context.Context) {
	for ctx.Err() == nil || len(l.lines) > 0 {
		select {
		case write := <-l.lines:
			write()
		case <-ctx.Done():
		}
		if len(l.lines) > 0 {
			continue
		}
		if n := l.dropped.Swap(0); n > 0 {
			slog.New(l.last).Warn("cluster log lines dropped", "lines", n)
		}
	}
}

// asyncHandler is a slog.Handler whose lines an asyncLog writes.
type asyncHandler struct {
	slog.Handler
	log *asyncLog
}

func (h asyncHandler) Handle(_ context.Context, r slog.Record) error {
	r = r.Clone()
	select {
	case h.log.lines <- func() { _ = h.Handler.Handle(context.Background(), r) }:
	default:
		h.log.dropped.Add(1)
	}
	return nil
}

func (h asyncHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return asyncHandler{h.Handler.WithAttrs(attrs), h.log}
}

func (h asyncHandler) WithGroup(name string) slog.Handler {
	return asyncHandler{h.Handler.WithGroup(name), h.log}
}
