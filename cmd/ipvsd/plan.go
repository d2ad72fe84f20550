package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/daemon"
	"github.com/ipvsd/ipvsd/director/discovery"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs"
	"github.com/ipvsd/ipvsd/director/kernel/marks"
	"github.com/ipvsd/ipvsd/director/kernel/retry"
	"github.com/ipvsd/ipvsd/director/kernel/snat"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/reload/gate"
	"github.com/ipvsd/ipvsd/director/reload/preview"
	"github.com/ipvsd/ipvsd/director/round/reconcile"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

func newPlanCommand(e *env) *cobra.Command {
	var file, socket string
	var asJSON bool
	c := &cobra.Command{
		Use:   "plan [-c FILE]",
		Short: "Print what the director would change in the kernel; change nothing",
		Long: `Compares the IPVS table with the configuration file and prints each step in ipvsadm's
syntax, with the active connections that it cuts or lets finish. If a director is
running, its check results are used; otherwise the real servers in the IPVS table
keep their weights, as when a director starts.

Checks that differ from those of the running director are run once, and printed
with their results. Root runs them with the director's privileges. If another user
can change the file, checks that need those privileges are printed as unknown.

If no director answers, or it doesn't send its internal state, no check is run, and
a warning says so.

Exit status: 0 nothing to do, 2 some steps, or a changed check fails or can't be
run, 1 error, or the director would refuse the configuration.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, p, err := e.plan(cmd.Context(), readConfig(file), socket)
			if err != nil {
				return err
			}
			if asJSON {
				err = printJSON(e.stdout, p)
			} else {
				for _, w := range p.Warnings {
					fmt.Fprintln(e.stderr, "warning:", terminal.Clean(w))
				}
				writePlan(e.stdout, cfg, p)
			}
			if p.Warning != "" {
				fmt.Fprintln(e.stderr, "warning:", terminal.Clean(p.Warning))
			}
			switch {
			case err != nil:
			case p.Refused != "":
				fmt.Fprintln(e.stderr, p.Refused)
				err = &exitError{code: 1}
			case p.needsReview():
				err = &exitError{code: 2}
			}
			return err
		},
	}
	fileFlag(c, &file)
	c.Flags().BoolVar(&asJSON, "json", false, "print the plan as JSON")
	socketFlag(c, &socket)
	return c
}

// plan is what the director would now change in the kernel, as `ipvsd plan --json` prints it.
type plan struct {
	Steps []planStep `json:"steps"`
	SNAT  string     `json:"snat,omitempty"`  // how the nftables rules for snat change; "": they don't
	Marks string     `json:"marks,omitempty"` // the same for firewall marks
	Retry string     `json:"retry,omitempty"` // the same for the filters for retry

	Checks  []planCheck `json:"checks,omitempty"`  // those that differ from the running director's
	Refused string      `json:"refused,omitempty"` // why the director would refuse the file
	Warning string      `json:"warning,omitempty"` // why the plan lacks the facts of a running director

	Warnings []string `json:"warnings,omitempty"` // what clients may notice, although the director would load the file

	holds   override.Effects // the overrides that apply to cfg
	cfg     *config.Config   // with the changes of `ipvsd real`
	notes   []string         // about steps that look like a mistake
	changed bool             // `ipvsd real` has changed real servers of the file
	standby bool             // this director is a standby that sends all packets to its own real server
	untried bool             // a check that has changed, or may have, wasn't tried
}

// ruleChanges returns a sentence for each kind of rule that changes.
func (p plan) ruleChanges() []string {
	return slices.DeleteFunc([]string{p.SNAT, p.Marks, p.Retry}, func(text string) bool { return text == "" })
}

// needsReview reports whether the exit status is 2.
func (p plan) needsReview() bool {
	return len(p.Steps) > 0 || len(p.ruleChanges()) > 0 || p.checkFails() || p.untried
}

type planStep struct {
	Step      string `json:"step"`    // arguments of ipvsadm
	Service   string `json:"service"` // "" for a step that is about all of them
	Real      string `json:"real,omitempty"`
	Cuts      uint32 `json:"cuts"`      // active connections that the step breaks
	Finishing uint32 `json:"finishing"` // active connections that may finish
}

// machineNow is what a plan starts from. It doesn't depend on the file.
type machineNow struct {
	have     table.Have
	timeouts table.Timeouts
	marks    []string       // see marks.Installed
	marksErr error          // it matters only to a director that has firewall marks
	status   *status.Status // nil: no director is running
	facts    []byte         // see director.Director.Facts; nil: the director doesn't send them
	warning  string         // why there are no facts, and what that means
}

func readMachineNow(ctx context.Context, kernel *ipvs.Table, socket string) (now machineNow, err error) {
	if now.have, err = kernel.Read(ctx); err == nil {
		now.timeouts, err = kernel.Timeouts(ctx)
	}
	if err != nil {
		return now, fmt.Errorf("read the IPVS table and the director's state: %v", err)
	}
	now.marks, now.marksErr = marks.Installed()
	err = now.askDirector(ctx, socket)
	return now, err
}

// askDirector gets the status and the facts of the running director, or sets the warning.
func (now *machineNow) askDirector(ctx context.Context, socket string) error {
	client := api.NewClient(socket)
	st, err := client.Status(ctx)
	if errors.Is(err, api.ErrNoDaemon) {
		now.warning = fmt.Sprintf("no director answers on %s, so this is the plan for a start, and no check was tried", socket)
		return nil
	}
	if err != nil {
		return err
	}
	now.status = &st
	if err := client.Post(ctx, "/v1/facts", struct{}{}, &now.facts); err != nil { // its loop may be stuck
		now.warning = fmt.Sprintf("the running director didn't send its internal state, so the weights are estimated from its status, "+
			"no changed check was tried, and \"ipvsd apply\" may refuse the configuration: %v", err)
	}
	return nil
}

// storedState is the content of a state directory.
type storedState struct {
	lists     discovery.Lists
	owned     map[table.ServiceKey]bool
	overrides override.Set
	err       error
}

func readStoredState(dir string) (s storedState) {
	var listsErr, ownedErr, overridesErr error
	s.lists, listsErr = discovery.Stored(dir)
	s.owned, _, ownedErr = reconcile.ReadOwned(dir)
	s.overrides, overridesErr = override.ReadOnly(dir)
	s.err = cmp.Or(listsErr, ownedErr, overridesErr)
	return s
}

// stateReader returns a function that reads a state directory after the file was loaded. The default
// directory is closed to most authors, and it is not their choice, so root reads that one beforehand.
func (f configFile) stateReader() func(dir string) storedState {
	if !f.author.Limited() {
		return readStoredState
	}
	early := readStoredState(config.DefaultStateDir)
	return func(dir string) storedState {
		if dir == config.DefaultStateDir {
			return early
		}
		return readStoredState(dir)
	}
}

// plan loads the file and compares it with the kernel. For an author who may not read the kernel's
// table, root reads it before it gives up its rights.
func (e *env) plan(ctx context.Context, f configFile, socket string) (*config.Config, plan, error) {
	kernel := &ipvs.Table{}
	defer kernel.Close()
	runner := f.runner(socket)
	var now machineNow
	var nowErr error
	outdated, readState := snat.Outdated, f.stateReader()
	if f.author.Limited() {
		now, nowErr = readMachineNow(ctx, kernel, socket)
		outdated = e.snatWithoutRights()
	}
	cfg, err := e.load(f)
	if err != nil {
		return nil, plan{}, err
	}
	if !f.author.Limited() {
		if nowErr = daemon.OpenKernel(ctx, kernel, cfg); nowErr == nil {
			now, nowErr = readMachineNow(ctx, kernel, socket)
		}
	}
	state := readState(cfg.Director.StateDir)
	switch {
	case nowErr != nil:
		return nil, plan{}, nowErr
	case f.author != nil && errors.Is(state.err, fs.ErrPermission) && now.status != nil:
		fmt.Fprintf(e.stderr, "warning: the plan leaves out discovered real servers and those of \"ipvsd real\": %v\n", state.err)
		state.owned = map[table.ServiceKey]bool{}
		for key := range now.have.State {
			state.owned[key] = cfg.Director.IsCheckMark(key) ||
				slices.ContainsFunc(now.status.Virtuals, func(v status.Virtual) bool { return v.Service == key.String() })
		}
	case state.err != nil:
		return nil, plan{}, fmt.Errorf("read the director's state: %v", state.err)
	}
	cfg, _ = state.lists.Merge(cfg)
	p, err := makePlan(cfg, now, state, outdated)
	p.Retry = retry.Preview(cfg)
	if err == nil && now.facts != nil {
		err = e.rehearse(ctx, runner, &p, now.facts, kernel)
	}
	return cfg, p, err
}

// snatWithoutRights looks whether the kernel has rules for snat, and returns what that says about new ones.
func (e *env) snatWithoutRights() func([]snat.Rule) (bool, error) {
	some, err := snat.Outdated(nil)
	return func(rules []snat.Rule) (bool, error) {
		if some && len(rules) > 0 {
			fmt.Fprintln(e.stderr, "warning: with these rights, the rules for snat can't be compared with those in the kernel")
		}
		return some != (len(rules) > 0), err
	}
}

func makePlan(file *config.Config, now machineNow, state storedState, outdated func([]snat.Rule) (bool, error)) (plan, error) {
	var ending []string
	if now.status != nil {
		state.overrides, ending = state.overrides.Follow(now.status.Virtuals, file)
	}
	cfg, holds, err := state.overrides.Applied(file)
	if err != nil {
		return plan{}, fmt.Errorf("read the director's state: %v", err)
	}
	p := plan{Steps: []planStep{}, cfg: cfg, holds: holds, changed: cfg != file, Warning: now.warning, Warnings: ending}
	var steps []gate.Planned
	switch {
	case now.facts != nil:
		if steps, p.standby, err = preview.Reload(cfg, now.have, now.facts, holds); err != nil {
			return plan{}, err
		}
	case now.status != nil:
		verdicts, holds := preview.FromStatus(*now.status, cfg)
		steps = preview.Start(cfg, now.have, verdicts, holds, state.owned)
		p.untried = file.Hash != now.status.Config.Hash
	default:
		steps = preview.Start(cfg, now.have, nil, holds, state.owned)
	}
	var plain []table.Step
	for _, s := range steps {
		plain = append(plain, s.Step)
		step := planStep{Step: s.String(), Service: s.Service.ServiceKey.String(), Cuts: s.Cuts, Finishing: s.Finishing}
		if s.Real.Addr.IsValid() {
			step.Real = s.Real.Addr.String()
		}
		p.Steps = append(p.Steps, step)
	}
	p.notes = table.Explain(plain)
	if want := preview.Timeouts(cfg, now.timeouts, now.have.State, state.owned); want != now.timeouts {
		p.Steps = append(p.Steps, planStep{Step: want.String()})
	}
	if p.Marks, err = previewMarks(cfg, now, state.owned); err != nil {
		return plan{}, err
	}
	p.SNAT, err = previewSNAT(cfg, outdated)
	return p, err
}

// previewMarks describes how the nftables rules for firewall marks would change, or returns "".
func previewMarks(cfg *config.Config, now machineNow, owned map[table.ServiceKey]bool) (string, error) {
	want := textsOf(marks.Rules(cfg))
	if len(want) == 0 && !reconcile.MayHaveMarks(owned) {
		return "", nil
	}
	if slices.Equal(want, now.marks) {
		return "", now.marksErr
	}
	return newRules("firewall marks", want), now.marksErr
}

func textsOf[Rule fmt.Stringer](rules []Rule) (texts []string) {
	for _, r := range rules {
		texts = append(texts, r.String())
	}
	return texts
}

func newRules(purpose string, texts []string) string {
	return "The new nftables rules for " + purpose + " are: " + cmp.Or(strings.Join(texts, ", "), "none") + "."
}

// previewSNAT describes how the nftables rules for snat would change, or
// returns "".
func previewSNAT(cfg *config.Config, isOutdated func([]snat.Rule) (bool, error)) (string, error) {
	rules := snat.Rules(cfg)
	if len(rules) == 0 && !snat.MayExist("/proc/sys") {
		return "", nil
	}
	outdated, err := isOutdated(rules)
	if err != nil || !outdated {
		return "", err
	}
	return newRules("snat", textsOf(rules)), nil
}

func writePlan(w io.Writer, cfg *config.Config, p plan) {
	writeChecks(w, p.Checks)
	for _, text := range p.ruleChanges() {
		fmt.Fprintln(w, text)
	}
	if p.changed {
		fmt.Fprintln(w, "# The plan includes the changes made with \"ipvsd real\"; \"ipvsd status\" shows them.")
	}
	if p.standby {
		fmt.Fprintln(w, "# This director is a standby and a real server, so only its own real server has weight here.")
	}
	if len(p.Steps) == 0 {
		if len(p.ruleChanges()) == 0 && len(p.Checks) == 0 {
			fmt.Fprintln(w, "Nothing to do: the IPVS table is in sync.")
		}
		return
	}
	var cuts uint32
	for _, s := range p.Steps {
		fmt.Fprint(w, s.Step)
		if s.Cuts > 0 {
			fmt.Fprintf(w, "   # cuts %s", table.Count(int(s.Cuts), "active connection"))
		}
		if s.Finishing > 0 {
			fmt.Fprintf(w, "   # %s may finish within %s", table.Count(int(s.Finishing), "active connection"), cfg.Director.RemovalGrace)
		}
		fmt.Fprintln(w)
		cuts += s.Cuts
	}
	for _, note := range p.notes {
		fmt.Fprintln(w, "# note:", note)
	}
	fmt.Fprintf(w, "%s; %s cut\n", table.Count(len(p.Steps), "step"), table.Count(int(cuts), "active connection"))
}
