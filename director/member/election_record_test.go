package member

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/state"
)

func TestElectionRecordEndsWithReboot(t *testing.T) {
	for boot, want := range map[string]time.Duration{machineBoot(): time.Second, "another": 0, "": 0} {
		dir := t.TempDir()
		record := addressRecord{Election: electionRecord{boot, core.Memory{Promise: time.Second}}}
		if err := state.Addresses.Write(dir, state.JSON(record, "")); err != nil {
			t.Fatal(err)
		}
		if got := earlierElection(dir).Promise; got != want {
			t.Errorf("boot %q: got %v, want %v", boot, got, want)
		}
	}
}
