package director

import (
	"context"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/internal/peers/problems"
	"github.com/ipvsd/ipvsd/director/internal/round/report"
	"github.com/ipvsd/ipvsd/director/status"
)

// A diagnosis reads the state of each real server, so a larger farm gets fewer of them.
const (
	diagnosisPausePerReal = 20 * time.Millisecond
	maxDiagnosisPause     = 8 * time.Second
	namesInterval         = time.Minute // between two comparisons with the other directors
)

// LogProblems logs when the problems of this director begin and end, until ctx ends. It returns nil.
func (d *Director) LogProblems(ctx context.Context) error {
	log := report.NewProblemLog(d.opts.Log)
	namesAgreed := time.Now()
	for pause := report.ProblemInterval; worker.Sleep(ctx, pause); {
		s := d.diagnosis()
		now := time.Now()
		var names []status.Problem
		if s.Cluster != nil && now.Sub(namesAgreed) >= namesInterval {
			if names = d.otherNames(s); len(names) == 0 {
				namesAgreed = now
			}
		}
		pause = report.ProblemInterval
		if undecided := log.Update(slices.Concat(s.Problems, s.Notices, names), now); !undecided {
			reals := time.Duration(len(d.snapshot.Load().Checks))
			pause = min(pause+reals*diagnosisPausePerReal, maxDiagnosisPause)
		}
	}
	return nil
}

// otherNames returns the only problems of this director for which it has to ask the others.
func (d *Director) otherNames(s status.Status) []status.Problem {
	asked := status.Status{Cluster: s.Cluster, Config: s.Config}
	exchange := problems.Exchange{Peers: d.problems.Peers, Names: d.problems.Names} // the status must not show these answers later
	exchange.AddTo(&asked)
	return slices.DeleteFunc(asked.Problems, func(p status.Problem) bool { return p.Director != s.Director() })
}
