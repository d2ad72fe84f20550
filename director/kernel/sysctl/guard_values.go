package sysctl

import (
	"errors"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// guardKeys are the sysctls that a MemoryGuard changes, in that order: the kernel reads the rate when the mode is set.
var guardKeys = []host.Sysctl{sloppyTCP, sloppySCTP, conns.DropRate, conns.DropPacket}

// guardValues has values for some of guardKeys.
type guardValues map[host.Sysctl]string

// RestoreAfterGuard restores the sysctls that the MemoryGuard of a killed director has left. root is /proc/sys.
func RestoreAfterGuard(root, stateDir string) error {
	if conns.ReadPressure(root) == conns.Normal {
		return nil
	}
	return loadSaved(stateDir).set(root)
}

func readGuardValues(root string) guardValues {
	values := guardValues{}
	for _, key := range guardKeys {
		if value, err := key.Get(root); err == nil {
			values[key] = value
		}
	}
	return values
}

// loadSaved returns the values from before the table was last crowded, or else the kernel's defaults. The file counts only
// while the kernel shows that level, so it is never deleted.
func loadSaved(stateDir string) guardValues {
	if saved, _ := state.Load[guardValues](state.Sysctls, stateDir); saved[conns.DropPacket] != "" {
		return saved
	}
	return guardValues{conns.DropRate: "10", conns.DropPacket: "0"}
}

// set writes the values that the kernel doesn't have.
func (v guardValues) set(root string) error {
	var errs []error
	for _, key := range guardKeys {
		want, ok := v[key]
		if !ok {
			continue
		}
		if have, _ := key.Get(root); have != want { // if it can't be read, Set says why
			errs = append(errs, key.Set(root, want))
		}
	}
	return errors.Join(errs...)
}
