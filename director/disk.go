package director

import (
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/director/state"
)

// saveTimeout is how long an operator's request, or the stop, waits for the disk.
const saveTimeout = 2 * time.Second

// retrySaves repeats the writes to the state directory that have failed, and logs the first failure in a row.
func (l *loop) retrySaves() {
	dir := l.run.Config.Director.StateDir
	state.Retry(dir)
	err := state.Err(dir)
	if err != nil && !l.unsaved {
		l.opts.Log.Error("cannot write to the state directory, a restart would lose recent changes", "err", err)
	}
	l.unsaved = err != nil
}

// awaitSaved waits until an operator's request is on disk, and returns a warning if it isn't.
func (d *Director) awaitSaved() []string {
	if err := d.overrides.Disk.Wait(saveTimeout); err != nil {
		return []string{fmt.Sprintf("this change is not saved to disk, so a restart would lose it: %v", err)}
	}
	return nil
}
