// Package manual has the scenarios for the commands of the tutorial and other pages, the demo, and ipvsd init.
package manual

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) {
	scenario.Main(m, lab.Suite{Long: []string{"TestGuide", "TestLostMajority", "TestInit"}, Nftables: []string{"TestRecipeHTTP3"}})
}
