package facts

import (
	"log/slog"
	"maps"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/table"
)

// UpdateUnresponsive stores which real servers accept no connections. It returns those that have changed.
func (f *Collector) UpdateUnresponsive(run Running, now map[table.Pair]passive.Failure) (changed []table.Pair, events []event.Event) {
	before := f.Unresponsive
	f.Unresponsive = now
	for _, pair := range slices.SortedFunc(maps.Keys(now), table.Pair.Compare) {
		failure := now[pair]
		if before[pair] == failure || run.Checks[pair] == "" {
			continue
		}
		changed = append(changed, pair)
		if suspends(now, pair) && !suspends(before, pair) && f.Verdict(pair) != checker.Down {
			f.countFailure(pair)
		}
		if _, known := before[pair]; !known {
			events = append(events, event.Event{
				Kind: event.Weight, Pair: pair, Time: failure.Since, After: "unresponsive", Cause: failure.Reason,
				Level: slog.LevelWarn, Message: "real server accepts no connections",
				Text: run.Describe(pair) + " accepts no connections, noticed by the passive health check: " + failure.Reason,
			})
		}
	}
	for _, pair := range slices.SortedFunc(maps.Keys(before), table.Pair.Compare) {
		if _, still := now[pair]; still || run.Checks[pair] == "" {
			continue
		}
		what := "accepts connections again"
		if status, _ := f.Checker.Status(run.Checks[pair]); status.Last.OK && status.Last.Start.After(before[pair].Since) {
			what = "passes its health check"
		} else if run.Config.Director.OnlyChecks {
			what = "is no longer suspended, because passive health checks are off"
		}
		changed = append(changed, pair)
		events = append(events, event.Event{
			Kind: event.Weight, Pair: pair, Before: "unresponsive", Message: "real server " + what, Text: run.Describe(pair) + " " + what,
		})
	}
	return changed, events
}
