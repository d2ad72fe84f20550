// Package doctor has the scenarios for the findings and cures of ipvsd doctor.
package doctor

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) {
	var alone []string
	for name := range cureRuns(true) {
		alone = append(alone, "TestDoctorCuresFTP/"+name)
	}
	scenario.Main(m, lab.Suite{Subtests: alone, Long: []string{"TestDoctorCures"}, Nftables: []string{"TestNeighborDiscovery"}})
}
