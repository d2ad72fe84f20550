package ability

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/state"
)

// failedMoves has, by group, how clients failed when it last moved to this director. A restart mends nothing, so they are stored.
type failedMoves struct {
	texts     map[string]string
	explained map[string]bool // a cause has been known since
	dir       string
	disk      worker.Task
}

func (f *failedMoves) load(stateDir string, log *slog.Logger) {
	f.texts, f.explained, f.dir = map[string]string{}, map[string]bool{}, stateDir
	stored, err := state.Load[map[string]string](state.FailedMoves, stateDir)
	if err != nil {
		log.Warn("cannot read the record of failed failovers; it is ignored", "err", err)
	}
	maps.Copy(f.texts, stored)
}

// set records a failure, or forgets it if text is "".
func (f *failedMoves) set(group, text string) {
	if f.texts[group] == text {
		return
	}
	delete(f.explained, group)
	if f.texts[group] = text; text == "" {
		delete(f.texts, group)
	}
	_ = state.FailedMoves.Save(&f.disk, f.dir, state.JSON(maps.Clone(f.texts), ""))
}

// review returns the failure of a group. It counts as mended if a cause was found, and is gone.
func (f *failedMoves) review(group string, all directors, self string) string {
	if f.texts[group] == "" {
		return ""
	}
	lost, _ := all.lacks(self)
	hindered := func(s core.Service) bool { return s.Level < core.ServesNeighbors }
	switch {
	case len(lost) > 0:
		f.explained[group] = f.explained[group] || lost[0].Settled
	case f.explained[group] && len(all) > 1 && !slices.ContainsFunc(all[self].Services, hindered):
		f.set(group, "")
	}
	return f.texts[group]
}

// Blame lets a director know that clients failed after a group had moved to it.
func (k *Keeper) Blame(ctx context.Context, director, group, text string) error {
	return k.fetchReport(ctx, director, question{Group: group, Failed: text})
}

// Holds reports that this director has taken a group, which is a new try.
func (k *Keeper) Holds(ctx context.Context, group string) {
	k.do(ctx, func() { k.failed.set(group, "") })
}
