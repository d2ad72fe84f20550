package sync

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// The directors have an MTU of 9000, and their switch drops frames of more than 1500 bytes.
func TestSyncWithJumboFrames(t *testing.T) {
	c, active, standby := startQuietPair(t, "ip link set eth0 mtu 9000 gso_max_segs 1")
	resting := c.Client.Rest(60, farm.VIP4+":9")
	awaitQuiet(standby, "after its start", 60)

	standby.Reboot()
	awaitQuiet(standby, "after a reboot", 60)

	active.Stop()
	if broken, all := resting.Broken(); broken > 0 {
		t.Errorf("the failover broke %d of %d connections", broken, all)
	}
}
