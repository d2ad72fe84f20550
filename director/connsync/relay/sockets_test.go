package relay

import (
	"net/netip"
	"testing"
)

func TestLoss(t *testing.T) {
	master, next := netip.MustParseAddrPort("127.0.0.1:1000"), netip.MustParseAddrPort("127.0.0.1:1001")
	before := continuity{source: master, backup: 7}
	for _, c := range []struct {
		name string
		now  continuity
		want Loss
	}{
		{"the backup has stopped", continuity{source: master}, ToBackup},
		{"the backup has dropped a message", continuity{source: master, backup: 7, backupDrops: 1}, ToBackup},
		{"the master has stopped", continuity{backup: 7}, FromMaster},
		{"the master was replaced", continuity{source: next, backup: 7}, FromMaster},
		{"the relay has dropped a message", continuity{source: master, backup: 7, readerDrops: 1}, Overflow},
	} {
		if got := c.now.lossSince(before); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}
