package director

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/table"
)

// settleTime is how long a difference between directors may last before it counts.
// They check at different times, and a reload reaches them one after the other.
const settleTime = 10 * time.Second

// listTime is the same for discovered real servers: the TTL of a DNS record can be a
// minute, and real servers that vanished stay for another one.
const listTime = 3 * time.Minute

// downHere is a real server that this director sees down, and all others see up. It
// keeps its weight for a while: if the real server has failed, another director
// notices it, too. If none does, the path from this director is at fault, and this
// director's own verdict applies.
type downHere struct {
	upOn    []string // the other directors
	until   time.Time
	settled bool // until has passed
}

func (d downHere) String() string {
	others := strings.Join(d.upOn, " and ")
	if !d.settled {
		return "kept in service, because it is up on " + others
	}
	return fmt.Sprintf("up on %s, so the path from this director is at fault", others)
}

// compareDirectors applies a comparison with the directors that have the same address at
// the same time. It returns the real servers whose weight may have to change.
func (w *weights) compareDirectors(run running, found member.Comparison, now time.Time) (changed []table.Pair, events []event.Event) {
	for pair := range w.downHere {
		if !slices.Contains(found.DownHere, pair) {
			delete(w.downHere, pair)
			changed = append(changed, pair)
		}
	}
	for _, pair := range found.DownHere {
		d, known := w.downHere[pair]
		d.upOn = found.Directors
		switch {
		case !known:
			d.until = now.Add(noticeTime(run, pair))
			changed = append(changed, pair)
		case !d.settled && !now.Before(d.until):
			d.settled = true
			changed = append(changed, pair)
			events = append(events, event.Event{
				Kind: event.Weight, Pair: pair, Cause: d.String(), Level: slog.LevelWarn, Message: "real server is down only for this director",
				Text: fmt.Sprintf("%s is down only here: %s", run.describe(pair), d),
			})
		}
		w.downHere[pair] = d
	}
	if w.otherTables.update(found.OtherTables, now, settleTime) {
		events = append(events, differenceEvent(w.otherTables.names, "hash tables", "a connection may get another real server there"))
	}
	if w.otherReals.update(found.OtherReals, now, listTime) {
		events = append(events, differenceEvent(w.otherReals.names, "discovered real servers", "their sources return different lists"))
	}
	return changed, events
}

// noticeTime returns how much later than this director another one may notice that a
// real server has failed.
func noticeTime(run running, pair table.Pair) time.Duration {
	longest := settleTime
	for _, r := range run.virtuals[pair.Service].Reals {
		if r.Addr == pair.Real {
			r.AnyCheck(func(s checker.Spec) bool { longest = max(longest, s.Interval+s.Timeout); return false })
		}
	}
	return longest
}

// differing has the directors that differ from this one in one way.
type differing struct {
	names []string             // those that have differed for a while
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
	changed := !slices.Equal(names, d.names)
	d.names, d.since = names, since
	return changed
}

func differenceEvent(names []string, what, effect string) event.Event {
	e := event.Event{Kind: event.Member, After: "the same " + what, Message: "all directors have the same " + what + " again", Text: "all directors have the same " + what + " again"}
	if len(names) > 0 {
		others := strings.Join(names, " and ")
		e.After, e.Level, e.Message, e.Attrs = "other "+what, slog.LevelWarn, what+" differ", []any{"directors", others}
		e.Text = fmt.Sprintf("the %s of %s differ from those here: %s", what, others, effect)
	}
	return e
}

// waitsForOthers reports whether a real server keeps its weight only because others see it up.
func (w *weights) waitsForOthers() bool {
	for _, d := range w.downHere {
		if !d.settled {
			return true
		}
	}
	return false
}

// describeMembers adds to a cluster's status which directors differ from this one, and
// which are withdrawn.
func (v *view) describeMembers(c *cluster.Status) {
	for i := range c.Members {
		m := &c.Members[i]
		m.OtherHashTables, m.OtherRealServers = slices.Contains(v.otherTables.names, m.Name), !m.Skew && slices.Contains(v.otherReals.names, m.Name)
		if o := v.directors[m.Name]; o.Wish == override.Withdraw {
			m.Withdrawn = withdrawalText(o)
		}
	}
}
