package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/rights"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/reload/gate"
	"github.com/ipvsd/ipvsd/director/reload/preview"
	"github.com/ipvsd/ipvsd/director/round/reconcile"
	"github.com/ipvsd/ipvsd/director/table"
)

// planCheck is a changed check with its result.
type planCheck struct {
	Virtual  string `json:"virtual"`
	Real     string `json:"real"`
	RealName string `json:"real_name,omitempty"`
	Check    string `json:"check"`  // its type and request
	Result   string `json:"result"` // up, down or unknown
	Reason   string `json:"reason"`

	label string // of the virtual service
}

// rehearse adds the changed checks to a plan, and what the director would say about the file.
func (e *env) rehearse(ctx context.Context, runner *rights.Runner, p *plan, facts []byte, kernel table.Kernel) error {
	now, err := preview.DecodeFacts(facts)
	if err != nil {
		return err
	}
	now.Override(p.holds)
	g := gate.New(now, p.cfg, gate.Question{Show: true})
	g.Path, g.Network = reconcile.CheckPath(kernel), true
	changed := g.Checks
	all := rights.Checks{}
	for _, c := range changed {
		all.Add(c.Spec)
	}
	if len(changed) > 0 {
		note, err := runner.Become(ctx, all, rights.Options{})
		if err != nil {
			return err
		}
		e.noteRights(note)
	}
	g.Checks = nil
	var untried []*gate.Check
	tried := rights.Checks{}
	for _, c := range changed {
		if why := runner.Undecidable(c.Spec); why != nil {
			c.Result = checker.Result{Void: true, Reason: "not tried: " + why.Error()}
			untried = append(untried, c)
		} else {
			g.Checks = append(g.Checks, c)
			tried.Add(c.Spec)
		}
	}
	verdict := g.Judge(ctx)
	if refusal := verdict.Err(); refusal != nil {
		p.Refused = refusal.Error()
	}
	if err := tried.Usable(); err != nil {
		p.Refused = "with the director's rights: " + err.Error()
	}
	p.untried, p.Warnings = len(untried) > 0, append(verdict.Warnings, p.Warnings...)
	for _, c := range slices.Concat(g.Checks, untried) {
		if !c.Pair.Real.IsValid() {
			continue // a track; a refusal or a warning has its result
		}
		path, _, _ := strings.Cut(c.Spec.Request, "?") // the query may have a token
		p.Checks = append(p.Checks, planCheck{
			Virtual: c.Virtual, Real: c.Pair.Real.String(), Check: strings.TrimSpace(string(c.Spec.Type) + " " + path),
			Result: c.Verdict().String(), Reason: c.Result.Reason, RealName: p.cfg.RealNames.Of(c.Pair.Real),
			label: p.cfg.VirtualOf(c.Pair.Service).Label(),
		})
	}
	return nil
}

func (p plan) checkFails() bool {
	return slices.ContainsFunc(p.Checks, func(c planCheck) bool { return c.Result == checker.Down.String() })
}

func writeChecks(w io.Writer, checks []planCheck) {
	for _, c := range checks {
		real := config.RealLabel(c.RealName, c.Real)
		fmt.Fprintln(w, terminal.Clean(fmt.Sprintf("# %s -> %s: changed check %s: %s: %s",
			cmp.Or(c.label, c.Virtual), real, c.Check, c.Result, c.Reason)))
	}
}
