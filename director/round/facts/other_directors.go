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
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/round/decide"
)

// settleTime is how long a difference between directors may last before it counts.
// They check at different times, and a reload reaches them one after the other.
const settleTime = 10 * time.Second

// listTime is the same for discovered real servers: the TTL of a DNS record can be a
// minute, and real servers that vanished stay for another one.
const listTime = 3 * time.Minute

// downHere applies the comparison with the directors that have the same address at the same time.
func (s *server) downHere() decide.DownHere {
	if !s.onlyHere[s.pair] {
		return decide.DownHere{}
	}
	until := cmp.Or(s.before.DownHere.Until, s.from.Now.Add(noticeTime(s.real)))
	return decide.DownHere{Until: until, Settled: !s.from.Now.Before(until)}
}

func (s *server) downHereEvents(is decide.Observed) []event.Event {
	if !is.DownHere.Settled || s.before.DownHere.Settled {
		return nil
	}
	why := s.f.WhyDownHere(is.DownHere)
	return []event.Event{{
		Kind: event.Weight, Pair: s.pair, Cause: why, Level: slog.LevelWarn, Message: "real server is down only for this director",
		Text: fmt.Sprintf("%s is down only here: %s", s.run.Describe(s.pair), why),
	}}
}

// DrainingAsDown returns the states for other directors. One that has missed a real server's drain_status sees it down,
// and would give it weight if all others saw it up.
func (f *Collector) DrainingAsDown(states map[checker.ID]checker.State) map[checker.ID]checker.State {
	draining := map[checker.ID]checker.State{}
	for id := range f.Checker.Percents() {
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
func noticeTime(r *config.Real) time.Duration {
	longest := settleTime
	r.AnyCheck(func(s checker.Spec) bool { longest = max(longest, s.Interval+s.Timeout); return false })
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
	for _, r := range f.Reals {
		if r.WaitsForOthers() {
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
