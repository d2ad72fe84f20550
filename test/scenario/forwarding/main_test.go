// Package forwarding has the scenarios for forwarding methods, schedulers, FTP, firewalls and floods.
package forwarding

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// smallMachines are the scenarios that fill the memory.
var smallMachines = map[string]string{
	"TestFlood": "272M", "TestClientsAfterFlood": "256M", "TestFloodInContainer": "256M", "TestMemoryOfAnotherProgram": "384M",
}

var withNftables = []string{
	"TestSNAT",
	"TestSNATBesideSavedRuleset",
	"TestSNATFreesClosedPorts",
	"TestSNATRunsOutOfPorts",
	"TestFTPWithSNAT",
	"TestRetryWithSNAT",

	"TestFirewalld",
	"TestFirewallSets",
	"TestLocalClientsBehindFirewall",
	"TestNftablesFirewall",
	"TestRuleSets",
	"TestUFW",

	"TestOneServiceDrainWaitsForUDP",
	"TestOneServiceFailsOver",
	"TestOneServiceFindsDeadServers",
	"TestOneServiceFTP",
	"TestOneServiceKeepsUsers",
	"TestOneServiceOnStandbyWithoutRules",
	"TestOneServiceReloads",
	"TestOneServiceShadow",
}

func TestMain(m *testing.M) {
	long := []string{"TestFlood", "TestFirewalld", "TestRuleSets", "TestUFW"}
	scenario.Main(m, lab.Suite{Mem: smallMachines, Long: long, Nftables: withNftables})
}
