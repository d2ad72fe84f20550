package inplace

import (
	"testing"
	"time"
)

func TestRebootsWithKeepalived(t *testing.T) { rebootAfterEachStep(t, setup{old: keepalived}) }

func TestRebootsWithHeartbeat(t *testing.T) { rebootAfterEachStep(t, setup{old: heartbeat}) }

func TestRebootsWithPacemaker(t *testing.T) { rebootAfterEachStep(t, setup{old: pacemaker}) }

// rebootAfterEachStep reboots lb1 and then lb2 without a shutdown after each step, and then runs the next step.
func rebootAfterEachStep(t *testing.T, s setup) {
	f := newFarm(t, s)
	for _, step := range f.steps() {
		step.do()
		for i, d := range f.directors {
			t.Logf("after step %d, %s reboots", step.number, d.name)
			d.powerOff()
			if hasStandby := step.number == 1 || step.number == 5 || step.number == 9; hasStandby {
				f.await("the other director serves", func() bool { return f.serves(f.directors[1-i]) })
			}
			d.powerOn()
			f.wantHolderAfterReboot(step.number)
		}
	}
	f.wantOldProgramOnly()
	f.wantOldChecks()
}

// wantHolderAfterReboot checks the page's table of reboots.
func (f *farm) wantHolderAfterReboot(step int) {
	f.t.Helper()
	if step == 1 || step == 9 {
		f.awaitOldCluster()
	}
	time.Sleep(f.old.takeover) // a program that starts at boot has taken the VIPs by then
	if inMaintenance := step == 2 || step == 7 || step == 8; inMaintenance && f.old.name == pacemaker.name {
		if got := len(f.holders()); got != 0 {
			f.t.Fatalf("after step %d and a reboot, %d directors have a VIP, want none", step, got)
		}
		return
	}
	f.await("one director has the VIPs, and serves", func() bool {
		holders := f.holders()
		return len(holders) == 1 && f.serves(holders[0])
	})
}
