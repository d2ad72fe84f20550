// Package sync has the scenarios for connections and sticky sessions that survive a failover.
package sync

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) {
	small := map[string]string{"TestTableAfterFlood": "320M"} // it fills the memory
	scenario.Main(m, lab.Suite{
		Mem:  small,
		Long: []string{"TestCopyKeepsMemoryLimit", "TestSlowHandshakesInLargeTable", "TestSNATForLateStandby"},
		Nftables: []string{
			"TestSyncUnderNAT", "TestFailoverWarnsOfSNAT", "TestSNATCopiesReturn", "TestSNATFailover", "TestSNATForLateStandby",
			"TestSNATInSeveralGroups", "TestSNATKeepsFTPLogin", "TestSNATToServerOnStandby", "TestSNATWithReusedPorts",
		},
	})
}
