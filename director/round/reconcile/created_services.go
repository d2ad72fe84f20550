package reconcile

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/director/table"
)

// ipvsd records on disk which virtual services it has created. A service that left the configuration while no director ran is
// therefore still removed, and a service that something else created is never touched. The record is written before the
// kernel's table changes, unless the disk is slow.

// ReadOwned returns the record in a state directory, and the number of entries that only a later version understands.
// After an error the record is empty, because traffic must not wait for it.
func ReadOwned(dir string) (owned map[table.ServiceKey]bool, unknown int, _ error) {
	record, err := state.Load[struct{ Services []json.RawMessage }](state.Services, dir)
	owned = map[table.ServiceKey]bool{}
	for _, entry := range record.Services {
		var key table.ServiceKey
		if json.Unmarshal(entry, &key) != nil || key.Validate() != nil {
			unknown++
			continue
		}
		owned[key] = true
	}
	return owned, unknown, err
}

// LoadOwned reads which virtual services earlier processes have created.
func (rc *Reconciler) LoadOwned(stateDir string) {
	owned, unknown, err := ReadOwned(stateDir)
	rc.Owned, rc.stateDir = owned, stateDir
	rc.marks.mayExist = MayHaveMarks(owned)
	rc.timeouts = ReadTimeoutRecord(stateDir)
	if err != nil {
		rc.log.Warn("cannot read which virtual services ipvsd created, managing only those in the configuration", "err", err)
	}
	if unknown > 0 {
		rc.log.Warn("some saved virtual services are unreadable, possibly from a later version; they stay in the IPVS table",
			"services", unknown)
	}
}

// Disown records that only the virtual services that stay are ours.
func (rc *Reconciler) Disown(stays func(table.ServiceKey) bool) error {
	left := keysOf(rc.Programmed)
	maps.DeleteFunc(left, func(key table.ServiceKey, _ bool) bool { return !stays(key) })
	rc.saveOwned(left)
	return rc.disk.Err()
}

func (rc *Reconciler) owns(key table.ServiceKey) bool { return rc.Owned[key] }

func (rc *Reconciler) saveOwned(keys map[table.ServiceKey]bool) {
	if maps.Equal(keys, rc.Owned) {
		return
	}
	rc.Owned = keys
	record := map[string][]table.ServiceKey{"services": slices.SortedFunc(maps.Keys(keys), table.ServiceKey.Compare)}
	_ = state.Services.Save(&rc.disk, rc.stateDir, state.JSON(record, "  "))
}
