// Package cluster has the scenarios for the election, and clusters that lose directors, cables and packets.
package cluster

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// laterSuffix is what the name of the second binary has besides. That one
// behaves as a later version may: it writes a higher version, and fields, flags,
// kinds of messages and records that this version doesn't know.
const laterSuffix = "-later"

func TestMain(m *testing.M) {
	scenario.Main(m, lab.Suite{Prepare: buildBinaries, Mem: map[string]string{"TestSoak": "1G"}, Long: []string{"TestSoak", "TestClusterFaults"}})
}

// buildBinaries builds ipvsd, and its later version if a test needs that. It builds neither if the environment names a binary.
func buildBinaries(dir string) error {
	if farm.Binary() != "" {
		return nil
	}
	if err := farm.Build(dir); err != nil || !lab.Selects("TestClusterUpgrade", "TestSoak") {
		return err
	}
	return builds.Binary(farm.Binary()+laterSuffix, "futureversion")
}
