package sysctl

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// The doctor reports what Required returns.
func TestLdirectordRequiresNoExpiry(t *testing.T) {
	cfg := &config.Config{Traits: config.Traits{BorrowsSysctls: true}, Virtuals: []config.Virtual{{Service: table.Service{Timeout: 300}}}}
	for _, s := range Required(cfg, KernelFeatures{}) {
		if s.Key == ExpireConnections || s.Key == ExpireSessions {
			t.Errorf("got %v, want no value for that sysctl", s)
		}
	}
}
