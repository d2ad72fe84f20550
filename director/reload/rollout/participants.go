package rollout

import (
	"cmp"
	"context"
	"slices"

	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/reload"
)

// participants returns the other directors that get the new file, and adds those that don't answer to the result.
// An absent director is no error if this file removes it from join.
func (r *Rollout) participants(ctx context.Context, s reload.Step, a *reload.Result) (names []string, err error) {
	peers := r.o.Peers.Peers()
	var removed []string
	if slices.ContainsFunc(peers, func(p override.Peer) bool { return !p.Alive }) {
		if removed, err = r.removedBy(ctx, s); err != nil {
			return nil, err
		}
	}
	for _, p := range peers {
		switch {
		case p.Alive:
			names = append(names, p.Name)
		case slices.Contains(removed, p.Name):
			a.Warnings = append(a.Warnings,
				"warning: the new configuration removes "+p.Name+" from join; make sure that it is stopped, and stays stopped")
		default:
			a.Directors = append(a.Directors, reload.DirectorResult{Name: p.Name, Error: "doesn't answer"})
		}
	}
	return names, nil
}

// removedBy returns the directors that the step's file removes from join, with the names that Peers gives them.
func (r *Rollout) removedBy(ctx context.Context, s reload.Step) (names []string, _ error) {
	if r.o.Cluster == nil {
		return nil, nil
	}
	addresses, err := r.o.Reloader.RemovedFromJoin(ctx, s)
	for _, m := range r.o.Cluster().Members {
		if slices.Contains(addresses, m.Address) {
			names = append(names, cmp.Or(m.Name, m.Address))
		}
	}
	return names, err
}
