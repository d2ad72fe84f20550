package facts

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// NoteManualChange records a change, or the end of one. It returns no event if the change must be repaired.
func (f *Collector) NoteManualChange(run Running, d table.Deviation, change decide.ManualChange) []event.Event {
	pair, v := d.Pair, run.Virtuals[d.Pair.Service]
	change.Fallback = v.Fallback != nil && v.Fallback.Addr == pair.Real
	if f.Reals[pair].IsOverridden() || change.Fallback && !f.NeedsFallback(run, pair.Service) {
		return nil
	}
	asConfigured := change.Service.Normal() == v.Service.Normal() && !change.Removed
	if change.Fallback {
		asConfigured = !change.Removed && change.Real.Normal() == v.Fallback.Normal()
	} else if pair.Real.IsValid() {
		i := slices.IndexFunc(v.Reals, func(r config.Real) bool { return r.Addr == pair.Real })
		if i < 0 {
			asConfigured = change.Removed
		} else {
			asConfigured = change.Real.Normal() == v.Reals[i].Real.Normal() && f.Verdict(pair) != checker.Down
		}
	}
	if asConfigured {
		return f.EndManualChanges(run, "another program changed it again", pair)
	}
	f.ManualChanges[pair] = change
	why := change.Why(pair)
	return []event.Event{{
		Kind: event.Weight, Pair: pair, Level: slog.LevelWarn, Message: "keeping another program's change to the IPVS table", Cause: why,
		Text: fmt.Sprintf("%s: %s, before: %s; %s", run.Describe(pair), d.After, d.Before, why),
	}}
}

// EndOutdatedChanges ends the changes of other programs whose reason is gone. have is the kernel's table, or a part of it.
func (f *Collector) EndOutdatedChanges(run Running, have table.State) (events []event.Event) {
	for pair, change := range f.ManualChanges {
		_, present := have[pair.Service]
		if f.Reals[pair].IsOverridden() {
			events = append(events, f.EndManualChanges(run, "an operator took it out", pair)...)
		} else if change.Removed && !pair.Real.IsValid() && present {
			events = append(events, f.EndManualChanges(run, "another program added it again", pair)...)
		} else if change.Fallback && !f.NeedsFallback(run, pair.Service) {
			events = append(events, f.EndManualChanges(run, "the fallback is no longer needed", pair)...)
		}
	}
	return events
}

// NeedsFallback reports whether the fallback of a virtual service would serve without the changes of other programs.
func (f *Collector) NeedsFallback(run Running, key table.ServiceKey) bool {
	v := run.Virtuals[key]
	return decide.Pool(run.Config, &v, &f.Facts, time.Now()).Fallback
}

// EndManualChanges returns virtual services and real servers to the file's settings. It returns an event for each that
// another program had changed.
func (f *Collector) EndManualChanges(run Running, why string, pairs ...table.Pair) (events []event.Event) {
	for _, pair := range pairs {
		if _, ok := f.ManualChanges[pair]; ok {
			delete(f.ManualChanges, pair)
			events = append(events, event.Event{
				Kind: event.Weight, Pair: pair, Message: "no longer keeping another program's change to the IPVS table", Cause: why,
				Text: fmt.Sprintf("the change that another program made to %s is no longer kept: %s", run.Describe(pair), why),
			})
		}
	}
	return events
}
