package director

import (
	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/member/ability"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// reportAbility passes the result of the last round on to the cluster, which finds out what this director would serve.
func (d *Director) reportAbility() {
	if d.opts.Cluster == nil {
		return
	}
	v, states, failures := d.snapshot.Load(), d.opts.Checks.States(), d.watch.Failures()
	d.opts.Cluster.SetDecision(ability.Input{
		Config:      v.Config,
		Decision:    v.Decision,
		Verdict:     func(p table.Pair) checker.State { return states[v.Checks[p]] },
		Status:      func(p table.Pair) checker.Status { s, _ := d.opts.Checks.Status(v.Checks[p]); return s },
		Maintenance: func(p table.Pair) bool { c, ok := v.Causes[p]; return ok && c.State() == status.StateMaintenance },
		ClientsFail: func(virtual string) bool { return failures[virtual] != nil },
		KernelFails: v.kernel.Error != "",
	})
}
