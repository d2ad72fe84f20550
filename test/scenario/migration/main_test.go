// Package migration has the scenarios for ipvsd beside and after ldirectord, keepalived, heartbeat and Pacemaker.
package migration

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) {
	scenario.Main(m, lab.Suite{
		Long:     []string{"TestPacemaker", "TestLdirectordComparison", "TestImport"},
		Nftables: []string{"TestSwitchRemovesMarksOfKeepalived", "TestMarksOfKeepalivedStayUnlessAdopted"},
	})
}
