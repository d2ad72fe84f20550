package report

import (
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strconv"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/table"
)

// maxNamed is the number of real servers that get their own events beside one summary. More would not fit into
// one of the journal's two files.
const maxNamed = event.Capacity / 2

// Verdicts records the new verdicts of the real servers in news. If they are many, those that are up are only counted.
func (rec *Recorder) Verdicts(f *facts.Collector, news []table.Pair, before map[table.Pair]checker.State) {
	many := len(news) > MaxLoggedSteps
	var events []event.Event
	for _, pair := range news {
		namesUp := !many && !rec.startsMany() && !f.Reals[pair].DrainsItself() // see Drains
		if f.Verdict(pair) != checker.Up || namesUp {
			events = append(events, rec.verdictEvent(f, pair, before[pair]))
		}
	}
	if many {
		rec.addSummary(rec.verdictSummary(f, news), events)
	} else {
		rec.Add(events...)
	}
}

func (rec *Recorder) verdictEvent(f *facts.Collector, pair table.Pair, before checker.State) event.Event {
	state := f.Verdict(pair)
	st, _ := f.Checker.Status(rec.run.Checks[pair])
	now := state.String()
	if state == checker.Up && st.State == checker.Unknown { // see facts.Collector.UpdateVerdicts
		now = "in service without a check result"
	}
	e := event.Event{
		Pair: pair,
		Kind: event.Verdict, Time: st.Since, Before: before.String(), After: state.String(), Cause: st.Last.Reason,
		Text: fmt.Sprintf("%s is %s: %s", rec.run.Describe(pair), now, st.Last.Reason),
	}
	if e.Checks = max(st.Streak, -st.Streak); e.Checks > 1 {
		e.Text += fmt.Sprintf(", in %d checks in a row", e.Checks)
	}
	if rec.drains[pair] && state == checker.Down {
		e.Text += "; it did not come back from its drain"
	}
	if e.Message = "real server is " + now; state == checker.Down || now != state.String() {
		e.Level = slog.LevelWarn
	}
	return e
}

func (rec *Recorder) verdictSummary(f *facts.Collector, news []table.Pair) event.Event {
	sum := count(f, slices.Values(news))
	changed := strconv.Itoa(len(news))
	if all := len(rec.run.Checks); all > len(news) {
		changed += " of " + strconv.Itoa(all)
	}
	level, attrs := slog.LevelInfo, []any{"count", len(news)}
	if sum.down > 0 && !rec.run.Config.Traits.LogsEachServer {
		level, attrs = slog.LevelWarn, append(attrs, "down", sum.down)
	}
	return event.Event{
		Level: level, Message: "real servers changed state", Attrs: append(attrs, "total", len(rec.run.Checks)),
		WholeRound: true,
		Kind:       event.Verdict,
		Text:       fmt.Sprintf("%s real servers changed state: %s", changed, sum),
	}
}

// addSummary records a summary and the events that it stands for. Only the summary is logged.
func (rec *Recorder) addSummary(summary event.Event, events []event.Event) {
	if len(events) > maxNamed {
		events = events[:maxNamed]
		summary.Text += fmt.Sprintf("; only %d have events of their own", maxNamed)
	}
	rec.Add(summary)
	for _, e := range events {
		e.Message = ""
		rec.Add(e)
	}
}

// tally has the number of real servers in each state. One that has asked for a drain by drain_status is not up.
type tally struct{ up, down, draining int }

func (t tally) String() string {
	text := fmt.Sprintf("%d up, %d down", t.up, t.down)
	if t.draining > 0 {
		text += fmt.Sprintf(", %d draining", t.draining)
	}
	return text
}

func (t *tally) add(f *facts.Collector, pair table.Pair) {
	switch verdict := f.Verdict(pair); {
	case verdict == checker.Down:
		t.down++
	case verdict == checker.Up && f.Reals[pair].DrainsItself():
		t.draining++
	case verdict == checker.Up:
		t.up++
	}
}

func count(f *facts.Collector, pairs iter.Seq[table.Pair]) (sum tally) {
	for pair := range pairs {
		sum.add(f, pair)
	}
	return sum
}

// startsMany reports whether this process still waits for the first verdicts of many
// real servers. Those that are up then get no entries of their own, which would
// replace all older ones in the journal.
func (rec *Recorder) startsMany() bool { return !rec.IsReady && len(rec.run.Checks) > MaxLoggedSteps }
