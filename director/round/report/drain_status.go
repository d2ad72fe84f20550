package report

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// Drains records which real servers have asked for a drain by drain_status, and which are back.
// One that stays away gets a verdict instead, which must be recorded first.
func (rec *Recorder) Drains(f *facts.Collector) {
	var events []event.Event
	drains := map[table.Pair]bool{}
	for pair, r := range f.Reals {
		if !r.DrainsItself() {
			continue
		}
		drains[pair] = true
		if !rec.drains[pair] {
			events = append(events, rec.drainEvent(f, pair))
		}
	}
	for pair := range rec.drains {
		if !drains[pair] && rec.run.Checks[pair] != "" {
			events = append(events, rec.returnEvents(f, pair)...)
		}
	}
	rec.drains = drains

	slices.SortFunc(events, func(a, b event.Event) int { return a.Pair.Compare(b.Pair) })
	if len(events) <= MaxLoggedSteps {
		rec.Add(events...)
		return
	}
	const what = "real servers asked for a drain or came back from one"
	rec.addSummary(event.Event{
		Kind: event.Weight, Message: what, Attrs: []any{"count", len(events)}, Text: fmt.Sprintf("%d %s", len(events), what),
	}, events)
}

func (rec *Recorder) drainEvent(f *facts.Collector, pair table.Pair) event.Event {
	st, _ := f.Checker.Status(rec.run.Checks[pair])
	cause, until := checker.AskedForDrain, f.Reals[pair].DrainUntil
	if st.Last.AsksDrain { // after a restart, the server may have stopped
		cause += " (" + strings.TrimPrefix(st.Last.Reason, cause+"; ") + ")"
	}
	return event.Event{
		Kind: event.Weight, Pair: pair, Time: st.Last.Start, After: status.StateDraining, Cause: cause,
		Level: slog.LevelInfo, Message: "real server is draining", Attrs: []any{"until", until},
		Text: fmt.Sprintf("%s %s, and is draining; %s", rec.run.Describe(pair), cause, drainEnd(until)),
	}
}

// returnEvents asks the checker, because the verdict of this round may be older than the end of the drain.
func (rec *Recorder) returnEvents(f *facts.Collector, pair table.Pair) []event.Event {
	st, _ := f.Checker.Status(rec.run.Checks[pair])
	if st.State != checker.Up {
		return nil
	}
	return []event.Event{{
		Kind: event.Weight, Pair: pair, Before: status.StateDraining, After: status.StateUp, Cause: st.Last.Reason,
		Level: slog.LevelInfo, Message: "real server no longer asks for a drain",
		Text: fmt.Sprintf("%s no longer asks for a drain, and is up: %s", rec.run.Describe(pair), st.Last.Reason),
	}}
}

func drainEnd(until time.Time) string {
	return "it counts as down at " + override.ClockText(until) + " unless it is back"
}
