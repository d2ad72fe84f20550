package director

import (
	"context"
	"maps"
	"slices"

	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// Users of ldirectord change its table with ipvsadm. ldirectord leaves such a change until the file is reloaded,
// that of a real server until its verdict changes, and that of a fallback while no real server is up. See config.Traits.

// findManualChanges accepts the changes of other programs. It must run before the reconciler sees have, or that would
// repair them. have has the virtual services in only, or all if only is nil.
func (l *loop) findManualChanges(have table.State, only map[table.ServiceKey]bool) {
	if !l.run.Config.Traits.KeepsManualChanges {
		return
	}
	l.recorder.Add(l.facts.EndOutdatedChanges(l.run, have)...)
	programmed := maps.Clone(l.reconciler.Programmed)
	maps.DeleteFunc(programmed, func(key table.ServiceKey, _ table.Entry) bool {
		_, configured := l.run.Virtuals[key]
		return !configured || only != nil && !only[key]
	})
	for _, d := range table.Drift(programmed, have) {
		held := have[d.Pair.Service]
		change := decide.ManualChange{
			Service: held.Service, Real: held.Reals[d.Pair.Real],
			Removed: d.Kind == table.ServiceMissing || d.Kind == table.RealMissing,
		}
		events := l.facts.NoteManualChange(l.run, d, change)
		if len(events) > 0 {
			l.reconciler.Accept(d.Pair, change)
			l.recorder.Add(events...)
		}
	}
}

// endManualChanges ends what other programs have changed, also if no round has seen it yet.
func (l *loop) endManualChanges(why string, selected func(table.Pair) bool) {
	if !l.run.Config.Traits.KeepsManualChanges {
		return
	}
	if have, err := l.opts.Kernel.ReadState(context.Background()); err == nil { // otherwise the next round reports the error
		l.findManualChanges(have, nil)
	}
	for _, pair := range slices.SortedFunc(maps.Keys(l.facts.ManualChanges), table.Pair.Compare) {
		if selected(pair) {
			l.recorder.Add(l.facts.EndManualChanges(l.run, why, pair)...)
		}
	}
}
