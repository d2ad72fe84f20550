package notify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

// failedRun is the last run for an object, if it has failed.
type failedRun struct {
	queuedRun
	reason   string // without the program's output, because the status is public
	since    time.Time
	outdated bool // the object has another state now, whose program has not ended yet
}

// recordFailure needs q.mu.
func (q *Hooks) recordFailure(w queuedRun, reason string) {
	f := &failedRun{queuedRun: w, reason: reason, since: time.Now()}
	if before := q.failed[w.Object]; before != nil && before.Event == w.Event {
		f.since = before.since
	}
	if next, ok := q.waiting[w.Object]; ok {
		f.outdated = next.Event != w.Event
	}
	q.failed[w.Object] = f
}

func (q *Hooks) recordSuccess(object string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.failed, object)
}

// Failures returns one entry for each event whose program has failed for an object that is still in that state.
func (q *Hooks) Failures() (list []status.Failure) {
	q.mu.Lock()
	defer q.mu.Unlock()
	byEvent := map[string][]*failedRun{}
	for _, f := range q.failed {
		if !f.outdated {
			byEvent[f.Event] = append(byEvent[f.Event], f)
		}
	}
	for _, event := range slices.Sorted(maps.Keys(byEvent)) {
		list = append(list, summarize(byEvent[event]))
	}
	return list
}

// summarize describes the oldest failure of an event, and counts the others.
func summarize(runs []*failedRun) status.Failure {
	first := slices.MinFunc(runs, func(a, b *failedRun) int { return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.Object, b.Object)) })
	objects := first.label()
	if len(runs) > 1 {
		objects += fmt.Sprintf(" and %d more", len(runs)-1)
	}
	f := status.Failure{Code: "hook_failed", About: first.Event, Reason: objects + ": " + first.reason, Since: first.since}
	if first.Program.Required {
		f.Code = "required_hook_failed"
	}
	return f
}

// SetPrograms applies a new configuration to the runs that have failed, so that no retry uses a program that has left
// the file. programOf returns the program of a run in that configuration; any goroutine may call it.
func (q *Hooks) SetPrograms(programOf func(HookRun) Program) {
	defer hooksJob.Recover()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.programOf = programOf
	for _, f := range q.failed {
		q.replaceProgram(f, programOf(f.HookRun))
	}
	q.wake.Set()
}

func (q *Hooks) replaceProgram(f *failedRun, p Program) {
	otherCommand := !slices.Equal(f.Program.Argv, p.Argv)
	becomesRequired := p.Required && !f.Program.Required
	f.Program = p
	next, queued := q.waiting[f.Object]
	retrying := queued && next.tries > 0
	idle := !queued && q.running != f.Object
	switch {
	case len(p.Argv) == 0:
		delete(q.failed, f.Object)
		if retrying {
			delete(q.waiting, f.Object)
		}
	case retrying && !otherCommand:
		next.Program = p
		q.waiting[f.Object] = next
	case retrying, idle && becomesRequired:
		q.waiting[f.Object] = f.queuedRun // it is due at once
	case idle && otherCommand:
		delete(q.failed, f.Object)
	}
}
