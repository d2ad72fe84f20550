package sysctl

import (
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestForSync(t *testing.T) {
	for _, tc := range []struct {
		name     string
		services []table.Service
		want     string
	}{
		{"none", nil, ""},
		{"counters", []table.Service{{ServiceKey: table.ServiceKey{Protocol: table.TCP}, Scheduler: "wlc"}}, ""},
		{"by role", []table.Service{
			{ServiceKey: table.ServiceKey{Protocol: table.TCP}, Scheduler: "rr"},
			{ServiceKey: table.ServiceKey{Protocol: table.TCP}, Scheduler: "mh"},
		}, ""},
		{"only hashes", []table.Service{
			{ServiceKey: table.ServiceKey{Protocol: table.UDP}, Scheduler: "rr"},
			{ServiceKey: table.ServiceKey{Protocol: table.TCP}, Scheduler: "mh"},
		}, " sloppy_tcp=1"},
		{"udp", []table.Service{{ServiceKey: table.ServiceKey{Protocol: table.UDP}, Scheduler: "mh"}}, ""},
		{"persistent sctp", []table.Service{{ServiceKey: table.ServiceKey{Protocol: table.SCTP}, Scheduler: "rr", Timeout: 300}}, " sloppy_sctp=1"},
		{"mark", []table.Service{{ServiceKey: table.ByMark(table.IPv4, 1), Scheduler: "sh"}}, " sloppy_tcp=1 sloppy_sctp=1"},
	} {
		got := ""
		for _, s := range ForSync(tc.services) {
			if s.Reason == "" {
				t.Errorf("%s: %s has no reason", tc.name, s.Key)
			}
			got += " " + strings.TrimPrefix(string(s.Key), "net/ipv4/vs/") + "=" + s.Value
		}
		const base = " backup_only=0 sync_threshold=3 0 sync_refresh_period=10 sync_retries=3 sync_ports=1 sync_version=1 sync_persist_mode=0"
		if got != base+tc.want {
			t.Errorf("%s: got%s, want%s", tc.name, got, base+tc.want)
		}
	}
}

// TestByRole: no setting may be in both lists, or two parts would change it in turn.
func TestByRole(t *testing.T) {
	tcp := func(scheduler string, persistence uint32) config.Virtual {
		key := table.ServiceKey{Protocol: table.TCP}
		return config.Virtual{Service: table.Service{ServiceKey: key, Scheduler: scheduler, Timeout: persistence}}
	}
	shared := tcp("mh", 0)
	shared.HeldByAll = true
	for _, tc := range []struct {
		name           string
		virtuals       []config.Virtual
		always, byRole bool
	}{
		{"counters", []config.Virtual{tcp("wlc", 0)}, false, false},
		{"hashes", []config.Virtual{tcp("mh", 0), tcp("sh", 0)}, true, false},
		{"both", []config.Virtual{tcp("mh", 0), tcp("wlc", 0)}, false, true},
		{"persistent", []config.Virtual{tcp("wlc", 300)}, false, true},
		{"on all directors", []config.Virtual{shared, tcp("wlc", 0)}, true, false},
	} {
		cfg := &config.Config{Virtuals: tc.virtuals, Cluster: &config.Cluster{}}
		cfg.Cluster.Sync.Enabled, cfg.Sysctl.Manage = true, true
		always := slices.ContainsFunc(Required(cfg, KernelFeatures{}), func(s Setting) bool { return s.Key == sloppyTCP })
		if byRole := len(ByRole(cfg)) > 0; always != tc.always || byRole != tc.byRole {
			t.Errorf("%s: always %v, by role %v", tc.name, always, byRole)
		}
	}
}
