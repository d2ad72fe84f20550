package facts

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/table"
)

// settleTime is how long a difference between directors may last before it counts.
// They check at different times, and a reload reaches them one after the other.
const settleTime = 10 * time.Second

// listTime is the same for discovered real servers: the TTL of a DNS record can be a
// minute, and real servers that vanished stay for another one.
const listTime = 3 * time.Minute

// UpdateDownHere applies a comparison with the directors that have the same address at
// the same time. It returns the real servers whose weight may have to change.
func (f *Collector) UpdateDownHere(run Running, found member.Comparison, now time.Time) (changed []table.Pair, events []event.Event) {
	for pair := range f.DownHere {
		if !slices.Contains(found.DownHere, pair) {
			delete(f.DownHere, pair)
			changed = append(changed, pair)
		}
	}
	for _, pair := range found.DownHere {
		d, known := f.DownHere[pair]
		d.UpOn = found.Directors
		switch {
		case !known:
			d.Until = now.Add(noticeTime(run, pair))
			changed = append(changed, pair)
		case !d.Settled && !now.Before(d.Until):
			d.Settled = true
			changed = append(changed, pair)
			events = append(events, event.Event{
				Kind: event.Weight, Pair: pair, Cause: d.String(), Level: slog.LevelWarn, Message: "real server is down only for this director",
				Text: fmt.Sprintf("%s is down only here: %s", run.Describe(pair), d),
			})
		}
		f.DownHere[pair] = d
	}
	return changed, events
}

// DrainingAsDown returns the states for other directors. One that has missed a real server's drain_status sees it down,
// and would give it weight if all others saw it up.
func (f *Collector) DrainingAsDown(states map[checker.ID]checker.State) map[checker.ID]checker.State {
	draining := map[checker.ID]checker.State{}
	for id := range f.Percents {
		if status, _ := f.Checker.Status(id); status.Drains() {
			draining[id] = checker.Down
		}
	}
	if len(draining) > 0 {
		states = maps.Clone(states)
		maps.Copy(states, draining)
	}
	return states
}

// OtherDirectors are those whose kernels have other hash tables, and those that discovered other real servers.
type OtherDirectors struct{ Tables, Reals differing }

func (o *OtherDirectors) Update(found member.Comparison, now time.Time) (events []event.Event) {
	if o.Tables.update(found.OtherTables, now, settleTime) {
		events = append(events, differenceEvent(o.Tables.Names, "hash tables", "a connection may get a different real server there"))
	}
	if o.Reals.update(found.OtherReals, now, listTime) {
		events = append(events, differenceEvent(o.Reals.Names, "discovered real servers", "their sources return different lists"))
	}
	return events
}

// noticeTime returns how much later than this director another one may notice that a
// real server has failed.
func noticeTime(run Running, pair table.Pair) time.Duration {
	longest := settleTime
	for _, r := range run.Virtuals[pair.Service].Reals {
		if r.Addr == pair.Real {
			r.AnyCheck(func(s checker.Spec) bool { longest = max(longest, s.Interval+s.Timeout); return false })
		}
	}
	return longest
}

// differing has the directors that differ from this one in one way.
type differing struct {
	Names []string             // those that have differed for a while
	since map[string]time.Time // when each began to differ
}

// update reports whether names has changed.
func (d *differing) update(found []string, now time.Time, settle time.Duration) bool {
	since := map[string]time.Time{}
	var names []string
	for _, name := range found {
		since[name] = cmp.Or(d.since[name], now)
		if now.Sub(since[name]) >= settle {
			names = append(names, name)
		}
	}
	changed := !slices.Equal(names, d.Names)
	d.Names, d.since = names, since
	return changed
}

func differenceEvent(names []string, what, effect string) event.Event {
	e := event.Event{Kind: event.Member, After: "the same " + what, Message: "all directors have the same " + what + " again", Text: "all directors have the same " + what + " again"}
	if len(names) > 0 {
		others := strings.Join(names, " and ")
		e.After, e.Level, e.Message, e.Attrs = "other "+what, slog.LevelWarn, what+" differ between directors", []any{"directors", others}
		e.Text = fmt.Sprintf("the %s of %s differ from those here: %s", what, others, effect)
	}
	return e
}

// WaitsForOthers reports whether a real server keeps its weight only because others see it up.
func (f *Collector) WaitsForOthers() bool {
	for _, d := range f.DownHere {
		if !d.Settled {
			return true
		}
	}
	return false
}

// Isolated reports whether no real server is up, and none that has just failed
// answers in any way. Then the network of this director is at fault rather than the
// real servers.
func Isolated(run Running, f *Collector) bool {
	for pair, id := range run.Checks {
		status, _ := f.Checker.Status(id)
		if f.Verdict(pair) == checker.Up || !status.Last.NoAnswer && time.Since(status.Since) < settleTime {
			return false
		}
	}
	return true
}
