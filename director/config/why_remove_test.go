package config

import (
	"strings"
	"testing"
)

func TestWhoKeepsIdleConnections(t *testing.T) {
	const address, redis = "192.0.2.10:7000", `check.type = "redis"`
	for _, c := range []struct {
		name, file string
		pools      bool
	}{
		{"an unknown port", virtualAt(address), false},
		{"all ports", virtualAt("192.0.2.10:0", sticky, "check.port = 80"), true},
		{"the ports of a mark", markedAt("192.0.2.10:80,443"), false},
		{"the check of discovered servers", virtualAt(address, redis, "real = []", `discover.file = "/a.json"`), true},
		{"the check of one server", virtualAt(address, `real = [{ address = "10.0.0.1", `+redis+` }]`), true},
	} {
		cfg, _ := mustParse(t, c.file)
		if got := cfg.Virtuals[0].WhyRemove(); strings.Contains(got, "database pools") != c.pools {
			t.Errorf("%s: got %q, want database pools: %t", c.name, got, c.pools)
		}
	}
}

func TestIsIdlePort(t *testing.T) {
	for port, want := range map[uint16]bool{22: true, 80: false, 5432: true} {
		if got := IsIdlePort(port); got != want {
			t.Errorf("%d: got %t, want %t", port, got, want)
		}
	}
}
