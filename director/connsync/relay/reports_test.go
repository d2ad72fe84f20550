package relay

import "testing"

func TestReportsAll(t *testing.T) {
	for _, tt := range []struct {
		status Status
		want   bool
	}{
		{Status{Running: true}, true},
		{Status{Running: true, Warnings: []Warning{{Kind: "sync_guard"}}}, true},
		{Status{}, false},
		{Status{Running: true, Problems: []string{"a firewall"}}, false},
		{Status{Running: true, Omits: "a sysctl"}, false},
	} {
		if got := tt.status.ReportsAll(); got != tt.want {
			t.Errorf("%+v: got %t, want %t", tt.status, got, tt.want)
		}
	}
}
