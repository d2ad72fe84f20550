package firewall

import (
	"testing"
	"time"
)

func TestCacheAge(t *testing.T) {
	nftables, legacy := inputs{generation: 7}, inputs{legacy: "filter 632\n"}
	for _, c := range []struct {
		name       string
		in         inputs
		took, want time.Duration
	}{
		{"no firewall", inputs{}, time.Microsecond, time.Minute},
		{"small", nftables, time.Millisecond, time.Minute},
		{"large", nftables, 300 * time.Millisecond, 5 * time.Minute},
		{"huge", nftables, 5 * time.Second, 10 * time.Minute},
		{"small, with iptables-legacy", legacy, time.Millisecond, time.Second},
	} {
		if got := c.in.cacheAge(c.took); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
