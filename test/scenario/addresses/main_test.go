// Package addresses has the scenarios for VIPs on interfaces, their routes, ARP, and the networks that carry them.
package addresses

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) {
	scenario.Main(m, lab.Suite{Long: []string{"TestARPBudgetOfCluster", "TestSameRealServer", "TestManyDirectors"}})
}
