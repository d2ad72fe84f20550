package director_test

import (
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/director/status"
)

// TestStateNotSaved: a failed write of any state file is a problem, until the director has repeated it.
func TestStateNotSaved(t *testing.T) {
	for _, file := range []state.File{
		state.Overrides, state.Services, state.Writers, state.Addresses, state.Discovered, state.Sysctls, state.FailedMoves,
		state.DrainStatus,
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			b := allUp(t, parseIn(t, dir, "[[virtual]]\naddress = \"192.0.2.10:80\"\nreal = [\"192.0.2.11\"]\n"))
			reported := func() bool {
				time.Sleep(3 * time.Second)
				return slices.ContainsFunc(b.d.Status(t.Context()).Problems, func(p status.Problem) bool { return p.Code == "state_not_saved" })
			}
			if err := errors.Join(os.RemoveAll(file.Path(dir)), os.Mkdir(file.Path(dir), 0o700)); err != nil { // a file can't replace it
				t.Fatal(err)
			}
			var disk worker.Task
			for _, value := range []string{"old", "new"} {
				if file.Save(&disk, dir, state.JSON(value, "")) == nil || !reported() {
					t.Errorf("%s: the failure is no problem", file)
				}
			}
			if err := os.Remove(file.Path(dir)); err != nil || reported() {
				t.Errorf("%s: the problem stays: %v", file, err)
			}
			if got, err := state.Load[string](file, dir); got != "new" {
				t.Errorf("%s has %q: %v", file, got, err)
			}
		})
	}
}
