package director

import (
	"fmt"
	"maps"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/peers/problems"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/director/table"
)

// ownDrains stores the drains that real servers have asked for by drain_status, because one that has stopped can't
// ask the next process. A drain stays stored until its server is up again, so that a restart never renews it.
type ownDrains struct {
	until  map[table.Pair]time.Time
	stored map[checker.ID]time.Time // the same as in the file; replaced, never modified
	disk   worker.Task
}

type ownDrainsFile struct {
	Version int                      `json:"version"`
	Until   map[checker.ID]time.Time `json:"until"`
}

const ownDrainsVersion = 1

func (d *ownDrains) load(run facts.Running) error {
	dir := run.Config.Director.StateDir
	d.until = map[table.Pair]time.Time{}
	file, err := state.Load[ownDrainsFile](state.DrainStatus, dir)
	if file.Version > ownDrainsVersion {
		return fmt.Errorf("read %s: a later release wrote it", state.DrainStatus.Path(dir))
	}
	d.stored = file.Until
	for pair, id := range run.Checks {
		if until, ok := d.stored[id]; ok {
			d.until[pair] = until
		}
	}
	return err
}

// addTo sets DrainUntil in the watches, and returns them.
func (d *ownDrains) addTo(watches []checker.Watch) []checker.Watch {
	for i := range watches {
		watches[i].DrainUntil = d.stored[watches[i].ID]
	}
	return watches
}

// update saves the file if a drain has begun, or a real server is back or was removed.
func (d *ownDrains) update(run facts.Running, f *facts.Collector) {
	for pair, r := range f.Reals {
		if r.DrainsItself() {
			d.until[pair] = r.DrainUntil
		}
	}
	next := map[checker.ID]time.Time{}
	for pair, until := range d.until {
		id := run.Checks[pair]
		status, _ := f.Checker.Status(id) // the verdict of this round may be older than the end of the drain
		if isBack := status.State == checker.Up && !status.Drains(); isBack || id == "" {
			delete(d.until, pair)
		} else {
			next[id] = until
		}
	}
	if !maps.EqualFunc(next, d.stored, time.Time.Equal) {
		d.stored = next
		content := state.JSON(ownDrainsFile{ownDrainsVersion, next}, "  ")
		_ = state.DrainStatus.Save(&d.disk, run.Config.Director.StateDir, content) // see retrySaves
	}
}

// serverDrains returns the drains by drain_status that this director has seen, for the status of the others.
func (d *Director) serverDrains() (drains []problems.Drain) {
	v := d.snapshot.Load()
	for pair, r := range v.Reals {
		if r.DrainsItself() {
			name := v.Names[pair.Service.String()]
			drains = append(drains, problems.Drain{Virtual: name, Real: pair.Real.String(), Until: r.DrainUntil})
		}
	}
	return drains
}
