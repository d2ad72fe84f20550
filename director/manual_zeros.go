package director

import (
	"fmt"
	"log/slog"

	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/internal/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// Users of ldirectord drain a real server with ipvsadm, and ldirectord leaves that weight of 0 until the verdict changes
// or the file is reloaded. See Options.KeepZeroWeights.

// findManualZeros finds the weights that have become 0 since they were programmed, and those that no longer are 0.
// It returns an event for each.
func (f *facts) findManualZeros(run running, programmed, have table.State) (events []event.Event) {
	const why = decide.ManualZeroReason
	for key, entry := range have {
		for addr, held := range entry.Reals {
			pair, before := table.Pair{Service: key, Real: addr}, programmed[key].Reals[addr].Weight
			switch {
			case held.Weight > 0:
				events = append(events, f.endManualZeros(run, "another program changed it again", pair)...)
			case before > 0 && run.watches[pair] != "":
				f.ManualZeros[pair] = true
				events = append(events, event.Event{
					Kind: event.Weight, Pair: pair, Level: slog.LevelWarn, Message: "weight 0 of another program stays", Cause: why,
					Weight: &event.Change{Before: int64(before)}, Text: run.describe(pair) + " gets no new connections: " + why,
				})
			}
		}
	}
	return events
}

// endManualZeros gives real servers their own weight again. It returns an event for each that had a weight of 0.
func (f *facts) endManualZeros(run running, why string, pairs ...table.Pair) (events []event.Event) {
	for _, pair := range pairs {
		if f.ManualZeros[pair] {
			delete(f.ManualZeros, pair)
			events = append(events, event.Event{
				Kind: event.Weight, Pair: pair, Message: "weight 0 of another program ended", Cause: why,
				Text: fmt.Sprintf("the weight 0 that another program gave %s ended: %s", run.describe(pair), why),
			})
		}
	}
	return events
}
