// Package scenario says what must be true of ipvsd, with traffic, in the lab
// kernel: each test builds hosts, runs the real binary on them, lets clients
// use what it balances, and hurts something.
//
// This folder has the scenarios of make test. The others are in the folders below it, by subject.
package scenario

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// sample is what make test runs. These scenarios may run on the machine's own kernel, so they must be contained: see lab.Job.
// TestReload is not among them: a real kernel refuses connections for a moment while it changes a scheduler.
// Nor is TestClusterThree: an emulator is too slow for three directors in real time.
var sample = []string{
	"TestExample", "TestKill", "TestDeathBetweenChecks", "TestRealserverARP", "TestClusterPartition",
}

func TestMain(m *testing.M) {
	lab.Suite{Prepare: farm.Build, Separate: true, Sample: sample, Contained: true, Rest: "make test-scenarios"}.Main(m)
}
