package gate

import (
	"context"
	"fmt"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// TakeOver runs the checks of cfg, while another program keeps the kernel's table. It returns an error if a
// director in its place would take out a real server that has weight, or send clients to other ones. running says that
// the other program uses this file. Otherwise the virtual services that the kernel has are those of another file.
func TakeOver(ctx context.Context, cfg *config.Config, kernel table.Kernel, running bool) error {
	have, err := kernel.Read(ctx)
	if err != nil {
		return fmt.Errorf("read the IPVS table: %w", err)
	}
	if !running {
		cfg = new(*cfg)
		cfg.Virtuals = slices.DeleteFunc(slices.Clone(cfg.Virtuals), func(v config.Virtual) bool {
			_, taken := have.State[v.Service.ServiceKey]
			return taken
		})
	}
	_, maintenance, err := override.Set{}.Applied(cfg)
	if err != nil {
		return err
	}
	vips := cfg.DirectVIPs()
	var checks []*Check
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		for j := range v.Reals {
			checks = append(checks, checksOf(v, &v.Reals[j], vips)...)
		}
	}
	limited, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	runChecks(limited, checks, nil, always, func(*Check) bool { return false })
	results, now := decisive(checks), Now{Facts: decide.NewFacts()}
	for pair, c := range results {
		now.Facts.Verdicts[config.CheckID(pair)] = c.Verdict()
	}
	now.Override(maintenance)
	now.GuessHashed(cfg, have)
	steps, _ := now.Steps(cfg, have)
	var problems config.Errors
	for _, step := range steps {
		harm := harmOf(step.Step, have.State[step.Service.ServiceKey])
		if harm == "" {
			continue
		}
		if now.Facts.Verdict(step.Pair()) == checker.Down {
			harm += ", because its check fails: " + results[step.Pair()].Result.Reason
		}
		problems = append(problems, config.Problem{File: cfg.File, Text: fmt.Sprintf("%s: ipvsd would %s", step.Service.ServiceKey, harm)})
	}
	for _, v := range cfg.Virtuals {
		if _, runs := have.State[v.Service.ServiceKey]; runs {
			continue
		}
		if c, ok := allRejected(&v, results); ok {
			text := fmt.Sprintf("%s: after a failover ipvsd would use no real server; the check of %s says: %s",
				v.Service.ServiceKey, c.Pair.Real, c.Result.Reason)
			problems = append(problems, config.Problem{File: cfg.File, Text: text})
		}
	}
	if len(problems) == 0 {
		return ctx.Err()
	}
	return slices.Compact(problems)
}

// allRejected reports whether all real servers fail their checks, and returns one that has answered. A standby has no
// table to compare with, and may not reach them at all.
func allRejected(v *config.Virtual, results map[table.Pair]*Check) (answered *Check, ok bool) {
	for _, r := range v.Reals {
		c := results[table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}]
		if c.Verdict() != checker.Down {
			return c, false
		}
		if !c.Result.NoAnswer && !c.Result.Refused {
			answered, ok = c, true
		}
	}
	return answered, ok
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
	case before == 0 && after > 0:
		return fmt.Sprintf("give clients to %s, which gets none now", step.Real.Addr)
	case held.Service.Hashes() && before != after:
		return fmt.Sprintf("send clients to different real servers (scheduler %s): it would give %s the weight %d instead of %d",
			held.Service.Scheduler, step.Real.Addr, after, before)
	case held.Service.Hashes() && step.Op == table.EditService && !step.Service.AddsOnlyFallback(held.Service):
		return fmt.Sprintf("send clients to different real servers (scheduler %s): %s", held.Service.Scheduler, step)
	}
	return ""
}
