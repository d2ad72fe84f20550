package reconcile

import (
	"context"
	"maps"
	"slices"

	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/table"
)

// RenewRoutes drops the kernel's route to each real server with dr whose clients fail, by an edit that changes nothing.
// An edit also makes wrr begin again with its first real server, so it must stay rare.
func (rc *Reconciler) RenewRoutes(ctx context.Context, failures map[table.ServiceKey]served.Failure) {
	have, err := rc.kernel.Read(ctx, slices.Collect(maps.Keys(failures))...)
	if err != nil {
		return // the round that follows reports it
	}
	var steps []table.Step
	for key, f := range failures {
		for _, addr := range f.Reals {
			if r, ok := have.State[key].Reals[addr]; ok && r.Forward == table.DR {
				steps = append(steps, table.Step{Op: table.EditReal, Service: have.State[key].Service, Real: r})
			}
		}
	}
	rc.kernel.Do(ctx, steps) // a failed step is repeated by the next call
}
