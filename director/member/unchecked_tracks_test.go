package member

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

func TestFirstVerdictOfFewerReals(t *testing.T) {
	track := config.Track{Kind: config.TrackFewerReals, FewerReals: 1, Rise: 2, Fall: 2}
	up := func(n int) HealthSummary { return HealthSummary{Up: n, Complete: true} }
	for _, c := range []struct {
		name        string
		own, other  HealthSummary
		comparisons int
		want        bool
	}{
		{"as many", up(2), up(2), 1, true},
		{"own checks are under way", HealthSummary{}, up(2), 5, false},
		{"the other's checks are under way", up(1), HealthSummary{}, 5, false},
		{"the other has other real servers", up(1), HealthSummary{ConfigHash: 1, Complete: true}, 5, false},
		{"the other has none up", up(1), up(0), 1, true},
		{"fewer, once", up(1), up(2), 1, false},
		{"fewer, twice", up(1), up(2), 2, true},
	} {
		var p Health
		for range c.comparisons {
			p.fewer.update(track, c.own, []PeerSummary{{"lb2", c.other}})
		}
		if got := p.hasVerdict(track, nil); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
