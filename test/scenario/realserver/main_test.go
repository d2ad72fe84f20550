// Package realserver has the scenarios for ipvsd realserver on web nodes.
package realserver

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) {
	scenario.Main(m, lab.Suite{
		Long:     []string{"TestNodeProperty"},
		Nftables: []string{"TestNodeRulesOfNftables", "TestRetryBesideFirewalls"},
	})
}
