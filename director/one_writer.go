package director

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/table"
)

// watchDrainedWriters finds out which drained writers have only unfinished handshakes left.
func (l *loop) watchDrainedWriters(ctx context.Context) {
	if l.opts.WatchNetwork { // unlike in a shadow
		l.idleWatch.Set(ctx, l.facts.DrainedWriters(l.run, l.opts.holds))
	}
}

// recordWriters stores and reports each new writer in a table that is about to be programmed.
func (l *loop) recordWriters(want table.State) {
	for _, v := range l.run.Exclusive {
		key := v.Service.ServiceKey
		s, former := l.facts.Last.Of(key), l.facts.Writers[key]
		if want[key].Reals[s.Writer].Weight == 0 || !l.writers.Record(v.Name, s.Writer) {
			continue
		}
		e := event.Event{Pair: table.Pair{Service: key, Real: s.Writer}, Kind: event.Virtual, Message: "real server is the writer"}
		e.Text = fmt.Sprintf("%s is the writer of %s", l.run.Config.RealNames.Label(s.Writer), v.Label())
		if former.IsValid() {
			e.Level, e.Cause = slog.LevelWarn, l.facts.WhyFormer(l.run, v, former)
			e.Text += ", " + e.Cause
			l.notifier.Writer(l.facts, *v, s.Writer, "it is the writer now, "+e.Cause)
		}
		l.recorder.Add(e)
	}
}

// programNextWriters follows a round that has cut the connections of former writers.
func (l *loop) programNextWriters(ctx context.Context) error {
	keys := map[table.ServiceKey]bool{}
	for _, v := range l.run.Exclusive {
		if key := v.Service.ServiceKey; l.facts.Last.Of(key).Cuts {
			keys[key] = true
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return l.programServices(ctx, keys)
}
