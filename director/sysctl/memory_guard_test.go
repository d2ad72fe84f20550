package sysctl

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/internal/conns"
	"github.com/ipvsd/ipvsd/realserver/host"
)

func TestMemoryGuard(t *testing.T) {
	keys := []host.Sysctl{conns.DropRate, conns.DropPacket, sloppyTCP, sloppySCTP}
	type step struct {
		share float64
		want  string // the values of keys
	}
	for name, tt := range map[string]struct {
		start string
		steps []step
	}{
		"a flood": {"10 0 1 0", []step{
			{0.24, "10 0 1 0"}, {0.25, "1 0 0 0"}, {0.75, "1 3 0 0"}, {0.74, "1 0 0 0"}, {0.21, "1 0 0 0"}, {0.19, "10 0 1 0"},
		}},
		"the operator's values":   {"20 3 0 1", []step{{0, "20 3 0 1"}, {0.3, "1 0 0 0"}, {0.9, "1 3 0 0"}, {0, "20 3 0 1"}}},
		"after a crash":           {"1 3 0 0", []step{{0, "10 0 0 0"}}},
		"after a crash, and full": {"1 3 0 0", []step{{0.8, "1 3 0 0"}, {0, "10 0 0 0"}}},
	} {
		root := t.TempDir()
		if err := os.MkdirAll(root+"/net/ipv4/vs", 0o755); err != nil {
			t.Fatal(err)
		}
		for i, value := range strings.Fields(tt.start) {
			if err := os.WriteFile(root+"/"+string(keys[i]), []byte(value), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		cfg := &config.Config{Sysctl: config.Sysctl{Manage: true}}
		g := &MemoryGuard{Config: func() *config.Config { return cfg }, Changed: func() {}, Log: slog.New(slog.DiscardHandler)}
		g.adopt(root)
		for _, s := range tt.steps {
			g.update(root, s.share)
			var got []string
			for _, key := range keys {
				value, _ := key.Get(root)
				got = append(got, value)
			}
			if strings.Join(got, " ") != s.want {
				t.Errorf("%s, at %v: %v, want %s", name, s.share, got, s.want)
			}
		}
		if why := g.Excuse(time.Now().Add(-time.Hour)); why != "" {
			t.Errorf("%s: no check goes through IPVS, but %s", name, why)
		}
	}
}
