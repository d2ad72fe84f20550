package director

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/internal/decide"
	"github.com/ipvsd/ipvsd/director/pool"
	"github.com/ipvsd/ipvsd/director/table"
)

// Rehearse runs the checks that a new file changes, and returns an error if a virtual service that is up would lose
// its real servers by them. tried reports whether there was such a check.
func (d *Director) Rehearse(ctx context.Context, file *config.Config) (tried bool, _ error) {
	cfg, _ := d.opts.Discovery.Lists().Merge(file)
	if err := d.do(ctx, func(l *loop) { cfg = l.overrides.WithReals(cfg) }, nil); err != nil {
		return false, err
	}
	changed := changedChecks(fingerprintsOf(d.Config()), cfg)
	if len(changed) == 0 {
		return false, nil
	}
	encoded, err := d.Facts(ctx)
	if err != nil {
		return false, err
	}
	sent, err := decodeFacts(encoded) // a copy that the loop doesn't change
	if err != nil {
		return false, err
	}
	f := &sent.Facts
	// A real server that is out has nothing to lose, and its check may hang.
	changed = slices.DeleteFunc(changed, func(c TriedCheck) bool {
		return !f.Last.Of(c.Pair.Service).Up() || f.Verdict(c.Pair) == checker.Down || f.Overrides[c.Pair].Effect != 0
	})
	if slices.ContainsFunc(changed, func(c TriedCheck) bool { return c.Spec.Mark != 0 }) {
		_ = d.do(ctx, func(l *loop) { l.openCheckPaths(cfg) }, nil) // ctx is tested below
		defer func() { _ = d.do(ctx, func(l *loop) { l.facts.Rehearsed = nil }, nil) }()
	}
	runChecks(ctx, changed, CheckPath(d.opts.Kernel))
	return len(changed) > 0, cmp.Or(ctx.Err(), refusal(cfg, f, changed))
}

// openCheckPaths gives the kernel what the checks with path = "vip" of the next configuration need.
func (l *loop) openCheckPaths(next *config.Config) {
	l.facts.Rehearsed = maps.Clone(next.CheckServices)
	// A running check whose mark now leads elsewhere has no result meanwhile. With another method it could fail.
	maps.DeleteFunc(l.facts.Rehearsed, func(key table.ServiceKey, e table.Entry) bool {
		return slices.Equal(e.Addrs(), l.run.cfg.CheckServices[key].Addrs())
	})
	both := *l.run.cfg
	both.CheckServices, both.Virtuals = next.CheckServices, slices.Concat(both.Virtuals, next.Virtuals)
	l.keepSettingsFor(&both)
}

// Rehearsal is what [Director.Rehearse] does, for another process.
type Rehearsal struct {
	Checks []TriedCheck // the changed checks

	cfg   *config.Config
	facts *decide.Facts
}

// NewRehearsal finds the checks that cfg changes on the director with these facts, see [Director.Facts].
func NewRehearsal(cfg *config.Config, facts []byte) (*Rehearsal, error) {
	sent, err := decodeFacts(facts)
	return &Rehearsal{changedChecks(sent.Fingerprints, cfg), cfg, &sent.Facts}, err
}

// Run runs the checks, and returns why the director would refuse the file, or nil.
func (r *Rehearsal) Run(ctx context.Context, kernel table.Kernel) error {
	runChecks(ctx, r.Checks, CheckPath(kernel))
	return refusal(r.cfg, r.facts, r.Checks)
}

// refusal returns an error for each virtual service that is up, and would lose its real servers by the results.
func refusal(cfg *config.Config, f *decide.Facts, checks []TriedCheck) error {
	results := decisive(checks)
	// The file is taken at its word, except for the changed checks of the present real servers.
	intended := *f
	intended.Verdicts = maps.Clone(f.Verdicts)
	for pair, c := range results {
		if f.Checks[pair] == "" && c.Verdict() == checker.Up {
			intended.Verdicts[config.CheckID(pair)] = checker.Up
		}
	}
	rehearsed := intended
	rehearsed.Verdicts = maps.Clone(intended.Verdicts)
	for pair, c := range results {
		if c.Verdict() == checker.Down {
			rehearsed.Verdicts[config.CheckID(pair)] = checker.Down
		}
	}
	var problems config.Errors
	for _, v := range cfg.Virtuals {
		if !f.Last.Of(v.Service.ServiceKey).Up() {
			continue
		}
		v.Pool.FailOpen = pool.FailOpen{} // it only delays the loss
		failed, others := losses(&v, decide.Pool(cfg, &v, &intended, time.Now()), results)
		switch {
		case len(failed) == 0:
		case decide.Pool(cfg, &v, &rehearsed, time.Now()).Fallback:
			problems = append(problems, refusalOf(cfg, &v, "fall to its fallback", failed))
		case others == 0:
			problems = append(problems, refusalOf(cfg, &v, "lose all real servers that serve", failed))
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return problems
}

// losses returns the failed checks of the real servers that have weight in d, and the number of those that keep it.
func losses(v *config.Virtual, d pool.Decision, results map[table.Pair]TriedCheck) (failed []TriedCheck, others int) {
	for i, r := range v.Reals {
		c, changed := results[table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}]
		switch {
		case d.Assignments[i].Weight == 0:
		case changed && c.Result == notTried:
		case changed && c.Verdict() == checker.Down:
			failed = append(failed, c)
		default:
			others++
		}
	}
	return failed, others
}

func refusalOf(cfg *config.Config, v *config.Virtual, loss string, failed []TriedCheck) config.Problem {
	p := config.Problem{File: cfg.File}
	if len(cfg.Include) == 0 { // otherwise the line may be of another file
		p.Line = v.Line
	}
	where := cfg.RealNames.Label(failed[0].Pair.Real)
	if len(failed) > 1 {
		where += fmt.Sprintf(" and %d more", len(failed)-1)
	}
	p.Text = fmt.Sprintf(`%s would %s, because its changed check fails on %s: %s; correct the check, or run "ipvsd apply --force"`,
		v.Name, loss, where, failed[0].Result.Reason)
	return p
}
