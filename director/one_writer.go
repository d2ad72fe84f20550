package director

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/table"
)

// watchDrainedWriters finds out which drained writers have only unfinished handshakes left.
func (l *loop) watchDrainedWriters(ctx context.Context) {
	if !l.opts.WatchNetwork { // as in a shadow
		return
	}
	var drained []table.Pair
	for _, v := range l.run.Exclusive {
		key := v.Service.ServiceKey
		for addr := range l.facts.Last.Of(key).Entry.Reals {
			pair := table.Pair{Service: key, Real: addr}
			if hasTCP(key) && l.opts.holds(key) && l.facts.Reals[pair].IsDrained() {
				drained = append(drained, pair)
			}
		}
	}
	l.idleWatch.Set(ctx, drained)
}

// withoutHandshakes counts the handshakes of idle writers as inactive, so that their drains end without a next writer, too.
func (l *loop) withoutHandshakes(have table.Have) table.Have {
	for pair, r := range l.facts.Reals {
		if c := have.Reals[pair]; r.Idle && c.Active > 0 {
			c.Inactive += c.Active
			c.Active = 0
			have.Reals = maps.Clone(have.Reals)
			have.Reals[pair] = c
		}
	}
	return have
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
		e.Text = fmt.Sprintf("%s is the writer of %s", l.run.Config.RealNames.Label(s.Writer), v.Name)
		if former.IsValid() {
			e.Level, e.Cause = slog.LevelWarn, l.whyFormer(v, former)
			e.Text += ", " + e.Cause
			l.notifier.Writer(l.facts, *v, s.Writer, "it is the writer now, "+e.Cause)
		}
		l.recorder.Add(e)
	}
}

func (l *loop) whyFormer(v *config.Virtual, former netip.AddrPort) string {
	pair := table.Pair{Service: v.Service.ServiceKey, Real: former}
	why := "taken out by the configuration or by its agent check"
	if r := l.facts.Reals[pair]; r.IsOverridden() {
		why = r.Override.Why
	} else if s, ok := l.opts.Checks.Status(l.run.Checks[pair]); ok && !s.Last.OK {
		why = s.Last.Reason
	}
	return fmt.Sprintf("instead of %s: %s", l.run.Config.RealNames.Label(former), why)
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
