package member

import (
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
)

// uncheckedTracks is apart from summaries, because director.Cluster is released and can get no new method.
type uncheckedTracks interface{ Unchecked(names []string) }

// Unchecked passes the kinds of the tracks that have no verdict yet to the election.
func (m *Member) Unchecked(names []string) { m.Node.Unchecked(names) }

func (p *Health) publishUnchecked(cfg *config.Config, states map[checker.ID]checker.State) {
	var names []string
	for _, t := range cfg.Cluster.Tracks {
		if !p.hasVerdict(t, states) {
			names = append(names, string(t.Kind))
		}
	}
	if c, ok := p.cluster.(uncheckedTracks); ok && !slices.Equal(names, p.unchecked) {
		p.unchecked = names
		c.Unchecked(names)
	}
}

func (p *Health) hasVerdict(t config.Track, states map[checker.ID]checker.State) bool {
	switch t.Kind {
	case config.TrackInterface:
		return true
	case config.TrackFewerReals:
		return p.fewer.known
	case config.TrackFile:
		_, read := p.files.results.Load(trackedFile{t.File, t.Weight})
		return read
	}
	return states[trackID(t)] != checker.Unknown
}
