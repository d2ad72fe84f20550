package director

import (
	"log/slog"
	"maps"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/internal/liveness"
	"github.com/ipvsd/ipvsd/director/table"
)

// Unresponsive reports whether a real server was found to accept no connections. Its weight can then be 0 without a verdict.
func (d *Director) Unresponsive(p table.Pair) bool {
	_, ok := d.liveness.Failures()[p]
	return ok
}

// updateUnresponsive stores which real servers accept no connections. It returns those that have changed.
func (w *weights) updateUnresponsive(run running, now map[table.Pair]liveness.Failure) (changed []table.Pair, events []event.Event) {
	before := w.unresponsive
	w.unresponsive = now
	for _, pair := range slices.SortedFunc(maps.Keys(now), table.Pair.Compare) {
		f := now[pair]
		if before[pair] == f || run.watches[pair] == "" {
			continue
		}
		changed = append(changed, pair)
		if _, known := before[pair]; !known {
			events = append(events, event.Event{
				Kind: event.Weight, Pair: pair, Time: f.Since, After: "unresponsive", Cause: f.Reason,
				Level: slog.LevelWarn, Message: "real server accepts no connections",
				Text: run.describe(pair) + " accepts no connections, noticed between two checks: " + f.Reason,
			})
		}
	}
	for _, pair := range slices.SortedFunc(maps.Keys(before), table.Pair.Compare) {
		if _, still := now[pair]; still || run.watches[pair] == "" {
			continue
		}
		what := "accepts connections again"
		if status, _ := w.checks.Status(run.watches[pair]); status.Last.OK && status.Last.Start.After(before[pair].Since) {
			what = "passes its health check"
		} else if run.cfg.Director.OnlyChecks {
			what = "is no longer watched between two checks"
		}
		changed = append(changed, pair)
		events = append(events, event.Event{
			Kind: event.Weight, Pair: pair, Before: "unresponsive", Message: "real server " + what, Text: run.describe(pair) + " " + what,
		})
	}
	return changed, events
}

// suspend is like colocation.adjust, for real servers that accept no connections, with the reason for each. They stay in the
// table, because the kernel would end the connections of one that is removed. The last ones that serve keep their weights.
func suspend(v config.Virtual, e table.Entry, reasons map[netip.AddrPort]string) (table.Entry, map[netip.AddrPort]string) {
	if len(reasons) == 0 {
		return e, nil
	}
	e, why := withhold(e, "", func(a netip.AddrPort) bool { return reasons[a] != "" })
	for a := range why {
		why[a] = "suspended, it accepts no connections: " + reasons[a]
	}
	// Without their fallback flag, sh and mh would refuse the clients of these real servers. With quiescent = false,
	// the file asks for another real server.
	if len(why) > 0 && !v.Quiescent && v.Service.RefusesClients() && v.Service.Scheduler != "dh" {
		e.Service.Flags |= table.Sched1
	}
	return e, why
}
