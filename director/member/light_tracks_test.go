package member

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
)

// The other director has priority 100.
func TestLightTrackNotes(t *testing.T) {
	for _, tt := range []struct {
		name             string
		priority, weight int
		preempt          bool
		othersFaults     string
		want             int
	}{
		{name: "a large gap", priority: 150, weight: 20, preempt: true, want: 1},
		{name: "a tie", priority: 102, weight: 2, preempt: true, want: 1},
		{name: "a lead of 1 with preempt", priority: 101, weight: 2, preempt: true},
		{name: "a lead of 9", priority: 100, weight: 9, want: 1},
		{name: "a lead of 10", priority: 100, weight: 10},
		{name: "a hard fault", priority: 150},
		{name: "the weight is in a file", priority: 150, weight: config.NumberInFile},
		{name: "the other one is degraded", priority: 150, weight: 20, othersFaults: "eth1 is down"},
	} {
		track := config.Track{Kind: config.TrackCommand, Command: "/bin/check\x00secret", Weight: tt.weight}
		cfg := &config.Config{
			Cluster: &config.Cluster{Preempt: tt.preempt, Tracks: []config.Track{track}},
			Groups:  []config.Group{{Name: "web", Priority: tt.priority}, {Name: "held-by-all", Priority: 200}},
		}
		members := []cluster.Member{{State: "alive", Faults: tt.othersFaults}}
		peers := []core.PeerStatus{{Alive: true, Groups: []core.GroupState{{ID: core.ID("web"), Priority: 100}}}}
		notes := LightTrackNotes(cfg, members, peers)
		if len(notes) != tt.want {
			t.Errorf("%s: got the notes %q, want %d", tt.name, notes, tt.want)
		}
		if strings.Contains(strings.Join(notes, ""), "secret") {
			t.Errorf("%s: got %q, want no argument of the command", tt.name, notes)
		}
	}
}
