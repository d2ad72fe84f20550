package sync

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestSyncUnderNAT: the directors exempt their sync messages from NAT rules that name no interface.
func TestSyncUnderNAT(t *testing.T) {
	rules := "iptables -A " + snatRule + "; iptables -A " + masqueradeRule
	c, active, standby := startQuietPair(t, rules)
	exempts := func(l *farm.Director) bool { return strings.Contains(shell(l, "nft list tables"), "ipvsd_sync") }
	resting := c.Client.Rest(3, farm.VIP4+":9")
	awaitQuiet(standby, "at first", 3)

	for _, l := range c.Directors {
		shell(l, "nft flush ruleset; "+rules)
	}
	young := c.Client.Rest(3, farm.VIP4+":9")
	awaitQuiet(standby, "after a flush", 6)

	active.Proc.Kill()
	if !exempts(active) {
		t.Error("nothing is left to clean")
	}
	active.Must("clean", "--state-dir", active.StateDir())
	lab.Eventually(t, "the standby takes over", standby.HoldsVIP)
	scenario.AtMostBroken(t, "old connections", resting, 0)
	scenario.AtMostBroken(t, "young connections", young, 0)
	standby.Stop()
	if exempts(active) || exempts(standby) {
		t.Error("the table is left after ipvsd clean or a stop")
	}
}
