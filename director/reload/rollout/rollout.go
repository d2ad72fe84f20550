// Package rollout gives all directors of a cluster the same configuration file: `ipvsd apply --all`. Each director
// carries out the steps of reload.Step on its own files; this package sends it the file and says which step is next.
//
//	check on all ─▶ switch on all ─▶ keep, or extend the trial, on all
//	      └──────────────┴─▶ restore on all if one of them fails
//
// A director that has switched is on trial from the beginning. If it reaches no other director, it returns to its
// previous file by itself. Otherwise it asks another one how the change ended.
//   - rollout.go: who may do this, the order of the steps, and how long each may take; carry_out_steps.go: the side of
//     the other directors; messages.go: the size of a file and its parts; report.go: what has changed on each
//   - participants.go: which directors must answer
//   - compare_config_files.go: how often directors compare how a change ended, what one catches up on, and the warning
//     if some went back to the old file (other differences: package member)
package rollout

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/peers"
	"github.com/ipvsd/ipvsd/director/reload"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

const (
	checkTimeout  = 20 * time.Second // to send the file and validate it
	switchTimeout = 10 * time.Second
	endTimeout    = 5 * time.Second
	// switchTrial is the trial until all directors have switched.
	switchTrial = 30 * time.Second
	// lastMoment is the time before the deadline in which a confirmation could
	// be too late for some directors.
	lastMoment = time.Second
)

// Timeout is the longest time that Apply takes.
const Timeout = 2*checkTimeout + switchTimeout + 2*endTimeout

// Options are the options of a [Rollout].
type Options struct {
	File     string // the director's configuration file
	Name     string // of this director
	Reloader *reload.Reloader
	Peers    override.Peers
	Notes    func([]string) // receives the differences from the other directors' files when they change
	Log      *slog.Logger

	Cluster func() cluster.Status // has the addresses of Peers; nil: all of them must answer
}

// Rollout changes the file of all directors, and carries out the steps that other
// directors ask for.
type Rollout struct {
	o      Options
	server *server
	busy   sync.Mutex   // held by Apply
	again  chan Request // was refused, and has its real servers now
}

// New returns a Rollout that answers the other directors while Run runs.
func New(o Options) *Rollout {
	r := &Rollout{o: o, server: &server{reloader: o.Reloader, steps: make(chan []byte, 1)}, again: make(chan Request, 1)}
	o.Peers.HandleRequests(MsgRollout, r.server.answer)
	return r
}

// Run carries out the steps that other directors ask for, and compares the files
// of all directors, until ctx ends.
func (r *Rollout) Run(ctx context.Context) error {
	var work sync.WaitGroup
	work.Go(func() { r.server.run(ctx) })
	work.Go(func() { r.repeat(ctx) })
	r.compare(ctx)
	work.Wait() // not deferred: a panic would wait forever
	return nil
}

// repeat carries out the requests that have waited for their real servers.
func (r *Rollout) repeat(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case q := <-r.again:
			if a, err := r.Apply(ctx, q); err != nil || a.Error != "" {
				r.o.Log.Error("the real servers pass their checks now, but apply --all failed again", "err", cmp.Or(err, errors.New(a.Error)))
			}
		}
	}
}

// Request is the request of `ipvsd apply --all`.
type Request struct {
	reload.Request
	Text string `json:"text,omitempty"` // the new file; "": this director's own
	Name string `json:"name,omitempty"` // its name, for messages
	UID  int    `json:"-"`              // user who sent the request
}

// Apply gives all directors the new file, or none.
func (r *Rollout) Apply(ctx context.Context, q Request) (reload.Result, error) {
	// The change goes on if the operator's command is interrupted.
	ctx = context.WithoutCancel(ctx)
	a := reload.Result{File: r.o.File}
	// Members of the group ipvsd can send requests, too, but a file can name programs
	// that the directors run.
	if !safefile.IsOwner(r.o.File, q.UID) {
		a.Error = fmt.Sprintf("apply --all: only root and the owner of %s can change the configuration of all directors", r.o.File)
		return a, nil
	}
	if !r.busy.TryLock() {
		a.Error = "another \"ipvsd apply --all\" is running on this director"
		return a, nil
	}
	defer r.busy.Unlock()
	text := []byte(q.Text)
	if q.Text == "" {
		file, err := safefile.ReadFile(r.o.File, safefile.ReadOptions{Limit: config.MaxFile})
		if err != nil {
			a.Error = err.Error()
			return a, nil
		}
		text = file.Data
	}
	step := reload.Step{Do: reload.Check, Change: rand.Text(), By: q.By, Text: text, Name: q.Name, Force: q.Force, Confirm: q.Confirm}
	step.Again = func(context.Context) {
		select {
		case r.again <- q:
		default:
		}
	}
	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	names, err := r.participants(limited, step, &a)
	if err != nil {
		a.Error = err.Error()
		return a, nil
	}
	if len(a.Directors) > 0 {
		a.Error = "apply --all: not all directors can be reached; nothing was changed\n" +
			`to change the configuration meanwhile, edit the file and run "ipvsd apply" on each running director; ` +
			"give the missing director the same change before it starts again"
		return a, nil
	}
	c := change{Rollout: r, names: names, step: step}
	local, err := r.o.Reloader.Step(limited, step)
	if err != nil || local.Error != "" {
		return local, err
	}
	a.Changes, a.Warnings = local.Changes, append(a.Warnings, local.Warnings...)
	c.unfit = local.Unfit
	a.Directors = c.each(ctx, names, reload.Check, 0, checkTimeout)
	if c.step.Refusal = c.refusal(a.Directors); c.step.Refusal != nil {
		c.all(ctx, reload.Restore, 0, endTimeout)
		a.Changes, a.Error = nil, "apply --all: nothing was changed on any director"
		if !failed(a.Directors) {
			a.Error = c.step.Refusal.Error() + "\n" + a.Error
		}
		return a, nil
	}
	if a.Directors = c.all(ctx, reload.Switch, switchTrial, switchTimeout); failed(a.Directors) {
		c.all(ctx, reload.Restore, 0, endTimeout)
		a.Changes, a.Error = nil, fmt.Sprintf("apply --all: all directors roll back to the previous configuration within %v; "+
			"the new one is kept as %s.rejected", switchTrial, safefile.SidePath(r.o.File))
		return a, nil
	}
	c.addReports(&a)
	if q.Confirm > 0 {
		a.Directors = c.all(ctx, reload.Extend, q.Confirm, endTimeout)
		a.Deadline = r.o.Reloader.State().Deadline
	} else {
		a.Directors = c.all(ctx, reload.Keep, 0, endTimeout)
	}
	a.Note = strings.TrimSpace(local.Note + "\n" + ended(a.Directors))
	return a, nil
}

// addReports adds to the result what Switch has done on each director.
func (c *change) addReports(a *reload.Result) {
	a.Others = c.reports[:len(c.names)]
	own := c.reports[len(c.names)]
	a.Kept = own.Kept
	for _, w := range own.Warnings {
		if !slices.Contains(a.Warnings, w) {
			a.Warnings = append(a.Warnings, w)
		}
	}
}

// refusal returns why the directors don't accept the file, after Check.
func (c *change) refusal(directors []reload.DirectorResult) error {
	for _, d := range directors {
		if d.Error != "" {
			return fmt.Errorf("%s: %s", d.Name, d.Error)
		}
	}
	if len(c.unfit) == 0 {
		return nil
	}
	return config.Errors(slices.SortedFunc(maps.Values(c.unfit), func(a, b config.Problem) int { return strings.Compare(a.Text, b.Text) }))
}

// ended describes the directors that did not answer to the last step.
func ended(directors []reload.DirectorResult) string {
	if !failed(directors) {
		return ""
	}
	return "the directors with an error may still run the new configuration unconfirmed; " +
		"they follow as soon as they reach another director, and otherwise roll back"
}

// Confirm ends the trial and keeps the running file, on all directors if the
// trial is on all.
func (r *Rollout) Confirm(ctx context.Context, q reload.Request) (reload.Result, error) {
	s := r.o.Reloader.State()
	if s.Change == "" {
		return r.o.Reloader.Confirm(ctx, q)
	}
	if time.Until(s.Deadline) < lastMoment {
		return reload.Result{File: r.o.File, Error: "confirm: too late, the directors are rolling back to the previous configuration"}, nil
	}
	return r.end(ctx, s, q, reload.Keep, "the new configuration is confirmed")
}

// Rollback ends the trial and restores the previous file, on all directors if the
// trial is on all.
func (r *Rollout) Rollback(ctx context.Context, q reload.Request) (reload.Result, error) {
	s := r.o.Reloader.State()
	if s.Change == "" {
		return r.o.Reloader.Rollback(ctx, q)
	}
	own := reload.Step{Do: reload.Restore, Change: s.Change, By: q.By, Judged: !q.Force}
	if a, err := r.o.Reloader.Step(context.WithoutCancel(ctx), own); err != nil || r.o.Reloader.State().Change == s.Change && a.Error != "" {
		return a, err
	}
	return r.end(ctx, s, q, reload.Restore, "the previous configuration is loaded again")
}

func (r *Rollout) end(ctx context.Context, s reload.State, q reload.Request, do reload.Action, note string) (reload.Result, error) {
	c := change{Rollout: r, step: reload.Step{Change: s.Change, By: q.By}}
	for _, p := range r.o.Peers.Peers() {
		c.names = append(c.names, p.Name)
	}
	a := reload.Result{File: r.o.File, Note: note, Directors: c.all(context.WithoutCancel(ctx), do, 0, endTimeout)}
	if text := ended(a.Directors); text != "" {
		a.Note += "; " + text
	}
	return a, nil
}

// change is one change of all directors.
type change struct {
	*Rollout
	names []string // of the other directors
	step  reload.Step
	unfit map[core.GroupID]config.Problem // the groups that no director could hold, as far as they have checked the file

	reports []reload.Report // of Switch, in the order of all
}

// all has all directors carry out a step. This one is the last in the result.
func (c *change) all(ctx context.Context, do reload.Action, confirm, timeout time.Duration) []reload.DirectorResult {
	own := []string{c.o.Name}
	if do != reload.Keep {
		return c.each(ctx, slices.Concat(c.names, own), do, confirm, timeout)
	}
	// This director keeps the file last: if it dies in between, it no longer
	// knows after a restart how the change ended, but the others can ask each other.
	results := c.each(ctx, c.names, do, confirm, min(timeout, time.Until(c.o.Reloader.State().Deadline)/2))
	return append(results, c.each(ctx, own, do, confirm, timeout)...)
}

// each has some directors carry out a step, all at the same time.
func (c *change) each(ctx context.Context, names []string, do reload.Action, confirm, timeout time.Duration) []reload.DirectorResult {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s := c.step
	s.Do, s.Confirm = do, confirm
	if do != reload.Check {
		s.Text = nil
	}
	results := peers.AskAll(names, func(name string) stepResult { return c.stepOn(ctx, name, s) })
	out := make([]reload.DirectorResult, len(names))
	for i, r := range results {
		out[i] = reload.DirectorResult{Name: names[i], Error: r.err}
		if do == reload.Switch {
			c.reports = append(c.reports, r.report)
		}
		maps.DeleteFunc(c.unfit, func(g core.GroupID, _ config.Problem) bool { return !slices.Contains(r.unfit, g) })
	}
	return out
}

// stepResult is what one director says about a step.
type stepResult struct {
	err    string
	unfit  []core.GroupID
	report reload.Report
}

func (c *change) stepOn(ctx context.Context, director string, s reload.Step) stepResult {
	if director == c.o.Name {
		a, err := c.o.Reloader.Step(ctx, s)
		if err != nil {
			a.Error = err.Error()
		}
		return stepResult{err: a.Error, report: reportOf(a)}
	}
	reply, err := c.request(ctx, director, s)
	if err != nil {
		c.o.Log.Warn("a step of apply --all failed on another director",
			"director", director, "step", string(s.Do), "err", strings.TrimSpace(err.Error()))
		return stepResult{err: err.Error()}
	}
	if s.Do == reload.Switch {
		return stepResult{report: c.fetchReport(ctx, director, reply)}
	}
	return stepResult{unfit: reply.Unfit}
}

func failed(list []reload.DirectorResult) bool {
	return slices.ContainsFunc(list, func(d reload.DirectorResult) bool { return d.Error != "" })
}
