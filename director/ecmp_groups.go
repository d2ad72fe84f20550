package director

import (
	"reflect"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/table"
)

// sharing passes on to the cluster what decides whether this director holds the
// groups with holders = "all".
type sharing struct {
	cluster   Cluster                      // nil: a single director
	groups    []config.Group               // with holders = "all"
	directors map[string]override.Override // operators' requests, by director
	published cluster.Serving
}

// use applies the running configuration.
func (s *sharing) use(cfg *config.Config) {
	s.groups = slices.DeleteFunc(slices.Clone(cfg.Groups), func(g config.Group) bool { return g.Holders != config.AllHolders })
	s.published = cluster.Serving{}
}

// publish informs the cluster if something has changed. drained has the real servers
// whose drain is over here, but perhaps not on other directors.
func (s *sharing) publish(run running, f *facts, drained []table.Pair) {
	if s.cluster == nil || len(s.groups) == 0 {
		return
	}
	now := cluster.Serving{Problems: servingProblems(run.cfg, s.groups, f.Verdict), Isolated: isolated(run, f)}
	if o := s.directors[run.directorName()]; o.Wish == override.Withdraw {
		now.Withdrawn = withdrawalText(o)
	}
	for _, p := range drained {
		now.Drained = append(now.Drained, member.DrainID(p))
	}
	slices.Sort(now.Drained)
	if !reflect.DeepEqual(now, s.published) {
		s.published = now
		s.cluster.SetServing(now)
	}
}

// isolated reports whether no real server is up, and none that has just failed
// answers in any way. Then the network of this director is at fault rather than the
// real servers.
func isolated(run running, f *facts) bool {
	for pair, id := range run.watches {
		status, _ := f.checks.Status(id)
		if f.Verdict(pair) == checker.Up || !status.Last.NoAnswer && time.Since(status.Since) < settleTime {
			return false
		}
	}
	return true
}

// servingProblems returns for each group why this director can't serve it, or "" if
// it can. It returns nothing before every real server had its first check.
//
// A virtual service with a firewall mark has no address, so it counts for every
// group.
func servingProblems(cfg *config.Config, groups []config.Group, verdictOf func(table.Pair) checker.State) map[string]string {
	down := map[table.ServiceKey]bool{}
	for _, v := range cfg.Virtuals {
		healthy := len(v.Reals) == 0
		for _, r := range v.Reals {
			verdict := verdictOf(table.Pair{Service: v.Service.ServiceKey, Real: r.Addr})
			if verdict == checker.Unknown && r.Check.Type != checker.Off {
				return nil
			}
			healthy = healthy || verdict == checker.Up || r.Check.Type == checker.Off
		}
		down[v.Service.ServiceKey] = !healthy
	}
	out := map[string]string{}
	for _, g := range groups {
		var names []string
		for _, v := range cfg.Virtuals {
			key := v.Service.ServiceKey
			if down[key] && (key.Protocol == 0 || slices.Contains(g.VIPs, key.Addr.Addr())) {
				names = append(names, v.Name)
			}
		}
		out[g.Name] = ""
		if len(names) > 0 {
			out[g.Name] = "no real server is up in " + config.JoinNames(names)
		}
	}
	return out
}
