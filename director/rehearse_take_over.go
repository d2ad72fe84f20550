package director

import (
	"context"
	"fmt"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// RehearseTakeOver runs the checks of cfg, while another program keeps the kernel's table. It returns an error if a
// director in its place would take out a real server that has weight, or send clients to other ones.
func RehearseTakeOver(ctx context.Context, cfg *config.Config, kernel table.Kernel) error {
	have, err := kernel.Read(ctx)
	if err != nil {
		return fmt.Errorf("read the kernel's table: %w", err)
	}
	var checks []TriedCheck
	for _, v := range cfg.Virtuals {
		for _, r := range v.Reals {
			pair := table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}
			if held := have.State[pair.Service]; held.Reals[r.Addr].Weight == 0 && !held.Service.Hashes() {
				continue // it has no clients, and would take none from another one
			}
			for _, c := range r.Checks() {
				checks = append(checks, TriedCheck{Pair: pair, Virtual: v.Name, Spec: c.Spec})
			}
		}
	}
	runChecks(ctx, checks, nil)
	results, verdicts := decisive(checks), Verdicts{}
	for pair, c := range results {
		verdicts[pair] = c.Verdict()
	}
	var problems config.Errors
	for _, step := range Preview(cfg, have, verdicts, nil, nil) {
		harm := harmOf(step.Step, have.State[step.Service.ServiceKey])
		if harm == "" {
			continue
		}
		if verdicts[step.Pair()] == checker.Down {
			harm += ", because its check fails: " + results[step.Pair()].Result.Reason
		}
		problems = append(problems, config.Problem{File: cfg.File, Text: fmt.Sprintf("%s: ipvsd would %s", step.Service.ServiceKey, harm)})
	}
	if len(problems) == 0 {
		return ctx.Err()
	}
	return slices.Compact(problems)
}

// harmOf says what clients would notice of a step on the virtual service held, or returns "".
func harmOf(step table.Step, held table.Entry) string {
	before, after := held.Reals[step.Real.Addr].Weight, step.Real.Weight
	if step.Op == table.DeleteReal {
		after = 0
	}
	switch {
	case held.Live() == 0:
	case before > 0 && after == 0:
		return fmt.Sprintf("take out %s", step.Real.Addr)
	case held.Service.Hashes() && before != after:
		return fmt.Sprintf("move clients of the scheduler %s: it would give %s the weight %d instead of %d",
			held.Service.Scheduler, step.Real.Addr, after, before)
	case held.Service.Hashes() && step.Op == table.EditService:
		return fmt.Sprintf("move clients of the scheduler %s: %s", held.Service.Scheduler, step)
	}
	return ""
}
