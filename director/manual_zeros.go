package director

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/table"
)

const reasonManualZero = `another program, such as ipvsadm, set weight 0; "ipvsd enable" ends it`

// manualZeros has the real servers to which another program gave weight 0. Users of ldirectord drain a real server in
// this way, and ldirectord leaves the weight until the verdict changes or the file is reloaded. See Options.KeepZeroWeights.
type manualZeros struct {
	enabled bool
	kept    map[table.ServiceKey]map[netip.AddrPort]bool
}

// update finds the weights that have become 0 since they were programmed, and those that no longer are 0.
// It returns an event for each.
func (m *manualZeros) update(run running, programmed, have table.State) (events []event.Event) {
	if !m.enabled {
		return nil
	}
	for key, entry := range have {
		for addr, held := range entry.Reals {
			pair, before := table.Pair{Service: key, Real: addr}, programmed[key].Reals[addr].Weight
			switch {
			case held.Weight > 0:
				events = append(events, m.end(run, "another program changed it again", pair)...)
			case before > 0 && run.watches[pair] != "":
				if m.kept[key] == nil {
					m.kept[key] = map[netip.AddrPort]bool{}
				}
				m.kept[key][addr] = true
				events = append(events, event.Event{
					Kind: event.Weight, Pair: pair, Level: slog.LevelWarn, Message: "weight 0 of another program stays", Cause: reasonManualZero,
					Weight: &event.Change{Before: int64(before)}, Text: run.describe(pair) + " gets no new connections: " + reasonManualZero,
				})
			}
		}
	}
	return events
}

// end gives real servers their own weight again. It returns an event for each that had a weight of 0.
func (m *manualZeros) end(run running, why string, pairs ...table.Pair) (events []event.Event) {
	for _, pair := range pairs {
		if m.kept[pair.Service][pair.Real] {
			delete(m.kept[pair.Service], pair.Real)
			events = append(events, event.Event{
				Kind: event.Weight, Pair: pair, Message: "weight 0 of another program ended", Cause: why,
				Text: fmt.Sprintf("the weight 0 that another program gave %s ended: %s", run.describe(pair), why),
			})
		}
	}
	return events
}

// all returns the real servers whose weight stays 0.
func (m *manualZeros) all() (pairs []table.Pair) {
	for key, reals := range m.kept {
		for addr := range reals {
			pairs = append(pairs, table.Pair{Service: key, Real: addr})
		}
	}
	slices.SortFunc(pairs, table.Pair.Compare)
	return pairs
}

// keepManualZeros is like colocation.adjust, for the real servers in kept.
func keepManualZeros(e table.Entry, kept map[netip.AddrPort]bool) (table.Entry, map[netip.AddrPort]string) {
	if len(kept) == 0 {
		return e, nil
	}
	why := map[netip.AddrPort]string{}
	for addr := range kept {
		if e.Reals[addr].Weight > 0 {
			why[addr] = reasonManualZero
		}
	}
	return withoutWeight(e, why), why
}

// endManualZeros ends the weights of 0 that other programs gave to real servers, also those that no round has seen yet.
func (l *loop) endManualZeros(why string, selected func(table.Pair) bool) {
	if !l.zeros.enabled {
		return
	}
	if have, err := l.opts.Kernel.ReadState(context.Background()); err == nil { // otherwise the next round reports the error
		l.findManualZeros(have)
	}
	pairs := slices.DeleteFunc(l.zeros.all(), func(p table.Pair) bool { return !selected(p) })
	l.recorder.add(l.zeros.end(l.run, why, pairs...)...)
}

// findManualZeros must run before the reconciler sees have, or it would repair these weights.
func (l *loop) findManualZeros(have table.State) {
	for _, e := range l.zeros.update(l.run, l.reconciler.programmed, have) {
		l.reconciler.accept(e.Pair, have[e.Pair.Service].Reals[e.Pair.Real].Weight)
		l.recorder.add(e)
	}
}
