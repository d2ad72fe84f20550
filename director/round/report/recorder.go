// Package report tells operators what a round of the director has changed. The Recorder writes the log and the journal, and the
// Notifier decides which changes go to hooks, mail and the webhook. Neither waits for a disk or the network.
package report

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/round/reconcile"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// Recorder collects the events and steps since the loop last woke. Each event
// is logged at once; Flush writes them to the journal together with the
// steps that they caused.
type Recorder struct {
	log     *slog.Logger
	journal *event.Journal
	run     facts.Running
	words   tableWords

	events  []*event.Event
	steps   []appliedStep
	drifted map[table.Pair]time.Time       // when each drift was last recorded, so that repeated changes don't fill the journal
	before  decide.Decision                // the one before the last, until its steps are recorded
	crowded map[table.ServiceKey]bool      // virtual services with more real servers than buckets
	drains  map[table.Pair]bool            // real servers that have asked for a drain by drain_status
	Outages map[table.ServiceKey]time.Time // since when a virtual service has no real server in service; replaced, never modified
	IsReady bool                           // the ready event was recorded
}

// tableWords are what events say about the table that the director writes.
type tableWords struct{ table, written, where string }

// NewRecorder returns a Recorder. A shadow's table is in memory.
func NewRecorder(log *slog.Logger, journal *event.Journal, shadow bool) *Recorder {
	words := tableWords{table: "the IPVS table", written: "programmed", where: "in the kernel"}
	if shadow {
		words = tableWords{table: "the shadow's table", written: "computed", where: "in memory"}
	}
	return &Recorder{log: log, journal: journal, words: words, drifted: map[table.Pair]time.Time{}}
}

// Use sets the configuration whose names the events have.
func (rec *Recorder) Use(run facts.Running) {
	rec.run = run
	maps.DeleteFunc(rec.drifted, func(_ table.Pair, at time.Time) bool { return time.Since(at) >= driftLogInterval })
	rec.recordCrowded()
}

// driftLogInterval is the minimum time between two journal entries for the same
// drift.
const driftLogInterval = time.Minute

type appliedStep struct {
	*table.Step
	reason        string
	before, after int64     // weight; -1: not in the table
	rose          bool      // it ends a slow start
	minor         bool      // one of many similar steps, which get no entry of their own
	at            time.Time // when it was applied
}

func (rec *Recorder) logAttrs(e *event.Event) []any {
	var out []any
	if e.Pair.Service != (table.ServiceKey{}) {
		out = append(out, "service", rec.run.Where(e.Pair.Service))
	}
	if e.Pair.Real.IsValid() {
		out = append(out, "real", config.RealText(e.Pair.Real))
		if name := rec.run.Config.RealNames.Of(e.Pair.Real); name != "" {
			out = append(out, "real_name", name)
		}
	}
	switch {
	case e.Kind == event.Drift:
		return append(out, "kind", e.Cause, "before", e.Before, "after", e.After)
	case e.Kind == event.Operator && slices.Contains([]string{status.StateDraining, status.StateDrained, status.StateDisabled, status.StateMaintenance}, e.After):
		return append(out, "state", e.After, "cause", e.Cause)
	case e.Kind == event.Operator:
		return append(out, "cause", e.Cause)
	case e.Cause != "":
		return append(out, "reason", e.Cause)
	}
	return out
}

// Add logs an event if it has a message, and keeps it for the journal. The
// event's Text is a sentence without its full stop; the steps in the kernel are
// appended to it.
func (rec *Recorder) Add(events ...event.Event) {
	for _, e := range events {
		if e.Message != "" {
			rec.log.Log(context.Background(), e.Level, e.Message, append(e.Attrs, rec.logAttrs(&e)...)...)
		}
		if e.Time.IsZero() {
			e.Time = time.Now()
		}
		if e.Pair.Service != (table.ServiceKey{}) {
			e.Virtual = rec.run.ServiceName(e.Pair.Service)
		}
		if e.Pair.Real.IsValid() {
			e.Real, e.RealName = e.Pair.Real.String(), rec.run.Config.RealNames.Of(e.Pair.Real)
		}
		rec.events = append(rec.events, &e)
	}
}

// Step keeps one of the steps in a for the journal.
func (rec *Recorder) Step(f *facts.Collector, a reconcile.Applied, s *table.Step, reason string) {
	t := appliedStep{Step: s, reason: reason, before: -1, after: -1, at: a.Ended}
	pair := s.Pair()
	if held, ok := a.Before[pair.Service].Reals[pair.Real]; ok {
		t.before = int64(held.Weight)
	}
	if s.Op == table.AddReal || s.Op == table.EditReal {
		t.after = int64(s.Real.Weight)
	}
	byAgent := f.Reals[pair].PercentChange != 0
	t.minor = rec.isMinor(f, a, *s) || byAgent && t.before > 0 && t.after > 0
	t.rose = rec.before.Reason(pair).Rising && !f.Last.Reason(pair).Rising && t.after > t.before
	rec.steps = append(rec.steps, t)
}

// Programmed records that the table was written for the first time.
func (rec *Recorder) Programmed(complete bool) {
	text := rec.words.table + " was " + rec.words.written
	if !complete {
		text += ", but not all of it"
	}
	rec.Add(event.Event{WholeRound: true, Kind: event.Daemon, After: event.Programmed, Text: text})
}

// Ready records that each real server has a verdict. It counts them if they were too many for entries of their own.
func (rec *Recorder) Ready(f *facts.Collector) {
	e := event.Event{
		Kind: event.Daemon, After: event.Ready,
		Text: fmt.Sprintf("the director is ready: %s is %s, and every real server has a check result", rec.words.table, rec.words.written),
	}
	if rec.startsMany() {
		sum := count(f, maps.Keys(rec.run.Checks))
		e.Text += ": " + sum.String()
		e.Message, e.Attrs = "all real servers are checked", []any{"up", sum.up, "down", sum.down}
	}
	rec.IsReady = true
	rec.Add(e)
}

// Flush writes the collected events to the journal, each with the steps
// that it explains.
func (rec *Recorder) Flush(f *facts.Collector) {
	if len(rec.events)+len(rec.steps) == 0 {
		return
	}
	own := map[table.Pair]*event.Event{} // the first event about each real server or virtual service
	var whole *event.Event
	for _, e := range rec.events {
		if own[e.Pair] == nil {
			own[e.Pair] = e
		}
		if e.WholeRound && whole == nil {
			whole = e
		}
	}
	var rest []appliedStep
	for _, t := range rec.steps {
		if e := rec.causeOf(own, t); e != nil {
			addStep(e, t)
		} else if whole != nil {
			addStep(whole, t)
		} else if !t.minor {
			rest = append(rest, t)
		}
	}
	rec.recordOtherSteps(f, rest, own)
	entries := make([]event.Event, len(rec.events))
	for i, e := range rec.events {
		entries[i] = rec.complete(f, e)
	}
	rec.events, rec.steps = nil, nil
	rec.journal.Record(entries...)
}

// causeOf returns the event that explains a step, or nil. That is an event
// about the same real server, or one about the virtual service if the step
// concerns the service or its fallback.
func (rec *Recorder) causeOf(own map[table.Pair]*event.Event, t appliedStep) *event.Event {
	pair := t.Pair()
	if e := own[pair]; e != nil && pair.Service != (table.ServiceKey{}) {
		return e
	}
	service := own[table.Pair{Service: pair.Service}]
	if service == nil {
		return nil
	}
	f := rec.run.Virtuals[pair.Service].Fallback
	if service.Kind == event.Drift || f != nil && f.Addr == pair.Real {
		return service
	}
	return nil
}

func addStep(e *event.Event, t appliedStep) {
	if len(e.Steps) < event.MaxLines {
		e.Steps = append(e.Steps, t.String())
	} else {
		e.More++
	}
	e.Took = max(t.at.Sub(e.Time), 0)
	if !e.Pair.Real.IsValid() || e.Pair != t.Pair() {
		return
	}
	if e.Weight == nil {
		e.Weight = &event.Change{Before: t.before}
	}
	e.Weight.After = t.after
}

// recordOtherSteps records events for the steps that no event explains, such as
// a weight that a pool rule changed, or a retry.
func (rec *Recorder) recordOtherSteps(f *facts.Collector, rest []appliedStep, own map[table.Pair]*event.Event) {
	if len(rest) > MaxLoggedSteps {
		e := event.Event{Kind: event.Kernel, Text: rec.words.table + " was updated: " + table.Count(len(rest), "step")}
		for _, t := range rest {
			addStep(&e, t)
		}
		rec.Add(e)
		return
	}
	for _, t := range rest {
		pair := t.Pair()
		if own[pair] == nil {
			e := event.Event{Kind: event.Weight, Cause: t.reason, Time: t.at, Pair: pair}
			if pair.Real.IsValid() {
				e.Cause = rec.weightCause(f, t, own)
				e.Text = rec.weightSubject(t) + ": " + e.Cause
			} else {
				e.Kind, e.Text = event.Kernel, rec.run.Describe(pair)+" was updated in "+rec.words.table+": "+t.reason
			}
			rec.Add(e)
			own[pair] = rec.events[len(rec.events)-1]
		}
		addStep(own[pair], t)
	}
}

// weightSubject begins the event of a weight. It names a fallback as such, which otherwise looks like a healthy server that was removed.
func (rec *Recorder) weightSubject(t appliedStep) string {
	pair := t.Pair()
	fallback := rec.run.Virtuals[pair.Service].Fallback
	name := rec.run.Describe(pair)
	switch {
	case fallback == nil || fallback.Addr != pair.Real || rec.run.Checks[pair] != "":
		return name
	case t.after > 0:
		return "the fallback " + name + " is in use"
	}
	return "the fallback " + name + " is not in use"
}

// weightCause returns why a weight changed without a new verdict on the real
// server: because of a pool rule, or because another real server of the virtual
// service changed.
func (rec *Recorder) weightCause(f *facts.Collector, t appliedStep, own map[table.Pair]*event.Event) string {
	pair := t.Pair()
	switch r := f.Last.Reason(pair); {
	case t.Ordered:
		return t.reason
	case t.rose:
		return "its slow start has ended"
	case r.Why != "" && rec.run.Checks[pair] != "":
		return r.Why
	}
	for _, r := range rec.run.Virtuals[pair.Service].Reals {
		other := own[table.Pair{Service: pair.Service, Real: r.Addr}]
		if other != nil && r.Addr != pair.Real && changesState(other) {
			return fmt.Sprintf("%s is %s", rec.run.Config.RealNames.Label(r.Addr), other.After)
		}
	}
	return t.reason
}

// changesState reports whether After is a new state of the event's real server.
func changesState(e *event.Event) bool {
	ofDrain := e.Before == status.StateDraining || e.After == status.StateDraining
	return e.Kind == event.Verdict || e.Kind == event.Operator || ofDrain
}

// complete returns the journal entry of an event whose steps are known.
func (rec *Recorder) complete(f *facts.Collector, e *event.Event) event.Event {
	if c := e.Weight; c != nil && c.Before == c.After {
		e.Weight = nil
	} else if c != nil {
		e.Text += "; " + rec.weightText(*c)
		if r := f.Last.Reason(e.Pair); r.Rule == decide.Pooled && !strings.Contains(e.Text, r.Why) {
			e.Text += " (" + r.Why + ")"
		}
	}
	switch {
	case len(e.Steps) == 0:
	case e.Kind == event.Drift:
		e.Text += "; it was repaired"
	case e.WholeRound:
		e.Text += "; " + table.Count(len(e.Steps)+e.More, "step") + " " + rec.words.where
	}
	e.Text += "."
	return *e
}

func (rec *Recorder) weightText(c event.Change) string {
	switch {
	case c.After < 0:
		return fmt.Sprintf("removed from %s, where it had weight %d", rec.words.table, c.Before)
	case c.Before < 0:
		return fmt.Sprintf("added to %s with weight %d", rec.words.table, c.After)
	}
	return fmt.Sprintf("weight %d to %d", c.Before, c.After)
}

// Stop records the last journal entry of this process. clean: it was to empty the kernel's table.
func (rec *Recorder) Stop(removed string, err error) {
	e := event.Event{WholeRound: true, Kind: event.Daemon, After: event.Stopped, Text: "the director stopped; the IPVS table stays as it is"}
	switch {
	case err != nil:
		e.Text, e.Cause = "the director stopped; the IPVS table could not be emptied: "+err.Error(), err.Error()
	case removed != "":
		e.Text = "the director stopped and removed " + removed
	}
	rec.Add(e)
}

// Reload records what a new configuration changes. It must run before the
// new configuration is in use.
func (rec *Recorder) Reload(next *config.Config, why string) {
	changes := config.Diff(rec.run.Config.FromFile(), next)
	for _, line := range changes {
		rec.log.Info("reload", "change", line)
	}
	text := "the file " + next.File + " was read again (" + why + "); it changes "
	switch len(changes) {
	case 0:
		text += "nothing"
	case 1:
		text += changes[0]
	default:
		text += fmt.Sprintf("%d things, the first: %s", len(changes), changes[0])
	}
	rec.Add(event.Event{
		WholeRound: true,
		Kind:       event.Reload, Before: rec.run.Config.Hash, After: event.Loaded, Cause: why, Details: changes, Text: text,
	})
}

// RejectedReload records why a new configuration was refused. The command
// logs it.
func (rec *Recorder) RejectedReload(err error, why string) {
	lines := strings.Split(strings.TrimSpace(err.Error()), "\n")
	text := fmt.Sprintf("the reload (%s) was refused with %s (%s); the previous configuration stays in use",
		why, table.Count(len(lines), "error"), lines[0])
	rec.Add(event.Event{
		Kind: event.Reload, Before: rec.run.Config.Hash, After: event.Refused, Cause: why, Details: lines, Text: text,
	})
}

// KernelError logs an error of the kernel, unless it is the same as before. Only
// the first one in a row goes into the journal.
func (rec *Recorder) KernelError(err error, before string) {
	if before != err.Error() {
		rec.log.Error("IPVS table differs from the desired state", "err", err)
	}
	if before == "" {
		rec.Add(event.Event{
			Kind: event.Kernel, After: "refused", Text: fmt.Sprintf("the IPVS table differs from the desired state, retrying: %v", err),
		})
	}
}

func (rec *Recorder) KernelRecovered() {
	rec.Add(event.Event{
		Level: slog.LevelInfo, Message: "IPVS table matches the desired state again",
		WholeRound: true,
		Kind:       event.Kernel, Before: "refused", After: "as wanted", Text: "the IPVS table matches the desired state again",
	})
}

// recordDrift logs a change to the kernel's table that ipvsd did not make. The
// journal gets the same change at most once per driftLogInterval.
func (rec *Recorder) recordDrift(d table.Deviation, now time.Time) {
	e := event.Event{Pair: d.Pair, Kind: event.Drift, Time: now, Before: d.Before, After: d.After, Cause: string(d.Kind)}
	switch name := rec.run.Describe(d.Pair); d.Kind {
	case table.ServiceMissing, table.RealMissing:
		e.Text = fmt.Sprintf("another program removed %s from the kernel (%s)", name, d.Before)
	case table.RealUnexpected:
		e.Text = fmt.Sprintf("another program added %s to the kernel (%s)", name, d.After)
	default:
		e.Text = fmt.Sprintf("another program changed %s in the kernel: %s became %s", name, d.Before, d.After)
	}
	rec.log.Warn("another program changed the IPVS table", rec.logAttrs(&e)...)
	if now.Sub(rec.drifted[d.Pair]) >= driftLogInterval {
		rec.drifted[d.Pair] = now
		rec.Add(e)
	}
}
