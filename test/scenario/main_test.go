// Package scenario says what must be true of ipvsd, with traffic, in the lab
// kernel: each test builds hosts, runs the real binary on them, lets clients
// use what it balances, and hurts something.
package scenario

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// laterSuffix is what the name of the second binary has besides. That one
// behaves as a later version may: it writes a higher version, and fields, flags,
// kinds of messages and records that this version doesn't know.
const laterSuffix = "-later"

// sample is what make test runs. These scenarios may run on the machine's own kernel, so they must be contained: see lab.Job.
// TestReload is not among them: a real kernel refuses connections for a moment while it changes a scheduler.
// Nor is TestClusterThree: an emulator is too slow for three directors in real time.
var sample = []string{
	"TestExample", "TestKill", "TestDeathBetweenChecks", "TestRealserverARP", "TestClusterPartition",
}

func TestMain(m *testing.M) {
	long := []string{"TestSoak", "TestRoutingDaemons", "TestDoctorCures", "TestPacemaker", "TestLdirectordComparison", "TestGuide", "TestImport"}
	var alone []string
	for name := range cureRuns(true) {
		alone = append(alone, "TestDoctorCuresFTP/"+name)
	}
	lab.Suite{
		Prepare: buildBinary, Separate: true, Subtests: alone, Mem: smallMachines, Long: long,
		Sample: sample, Contained: true, Rest: "make test-scenarios",
	}.Main(m)
}

// buildBinary builds ipvsd outside of the lab, where the Go tool is quick,
// unless the environment names a binary.
func buildBinary(dir string) error {
	if farm.Binary() != "" {
		return nil
	}
	if err := farm.Build(dir); err != nil {
		return err
	}
	return builds.Binary(farm.Binary()+laterSuffix, "futureversion")
}
