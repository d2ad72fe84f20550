package member

import (
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
)

// Unchecked passes the kinds of the tracks that have no verdict yet to the election. The other directors get them together
// with the faults of the last call of Health, so that they never take a missing verdict for a repair.
func (m *Member) Unchecked(names []string) {
	m.faults.mu.Lock()
	defer m.faults.mu.Unlock()
	m.abilities.SetWeights(m.faults.tracked, names)
	m.Node.Unchecked(names)
}

func (p *Health) publishUnchecked(cfg *config.Config, states map[checker.ID]checker.State) {
	names := []string{}
	for _, t := range cfg.Cluster.Tracks {
		if !p.hasVerdict(t, states) {
			names = append(names, string(t.Kind))
		}
	}
	if p.unchecked == nil || !slices.Equal(names, p.unchecked) {
		p.unchecked = names
		p.cluster.Unchecked(names)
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
