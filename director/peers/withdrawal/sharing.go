package withdrawal

import (
	"reflect"
	"slices"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/table"
)

// Sharing passes on to the cluster from which groups this director is withdrawn, and more about those with holders = "all".
type Sharing struct {
	Cluster   interface{ SetServing(cluster.Serving) } // nil: a single director
	shares    bool                                     // a group has holders = "all"
	Directors map[string]override.Override             // operators' requests, by override.Key.Director
	published *cluster.Serving                         // nil: not for this configuration
}

// Use applies the running configuration.
func (s *Sharing) Use(cfg *config.Config) {
	s.shares = slices.ContainsFunc(cfg.Groups, isShared)
	s.published = nil
}

// Publish informs the cluster if something has changed. drained has the real servers
// whose drain is over here, but perhaps not on other directors.
func (s *Sharing) Publish(run facts.Running, f *facts.Collector, drained []table.Pair) {
	if s.Cluster == nil {
		return
	}
	now := &cluster.Serving{WithdrawnFrom: Of(s.Directors, run.DirectorName(), run.Config.Groups)}
	if s.shares {
		now.Isolated = facts.Isolated(run, f)
		for _, p := range drained {
			now.Drained = append(now.Drained, member.DrainID(p))
		}
		slices.Sort(now.Drained)
	}
	if !reflect.DeepEqual(now, s.published) {
		s.published = now
		s.Cluster.SetServing(*now)
	}
}

func isShared(g config.Group) bool { return g.Holders == config.AllHolders }
