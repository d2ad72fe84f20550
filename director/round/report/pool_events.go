package report

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/round/pool"
	"github.com/ipvsd/ipvsd/director/table"
)

// Decision records where damping and fail-open have begun or ended.
func (rec *Recorder) Decision(before, now decide.Decision) {
	rec.before = before
	rec.noteOutages(now)
	events := map[table.ServiceKey][]pool.Event{}
	for key, s := range now {
		if len(s.Events) > 0 {
			events[key] = s.Events
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(events), table.ServiceKey.Compare) {
		for _, e := range events[key] {
			rec.recordPoolEvent(table.Pair{Service: key, Real: e.Real}, e)
		}
	}
}

func (rec *Recorder) noteOutages(d decide.Decision) {
	outages, now := map[table.ServiceKey]time.Time{}, time.Now()
	for key, s := range d {
		if !s.Serving || s.Fallback {
			outages[key] = cmp.Or(rec.Outages[key], now)
		}
	}
	rec.Outages = outages
}

func (rec *Recorder) recordPoolEvent(pair table.Pair, e pool.Event) {
	about := event.Event{Pair: pair, Kind: event.Virtual, Cause: e.Why, Message: e.Text}
	text, alarm := ": "+e.Text, slog.LevelError
	if e.Real.IsValid() {
		about.Kind = event.Weight
		text, alarm = " is "+e.State, slog.LevelWarn
	}
	if e.Alarm {
		about.Level = alarm
	}
	about.Text = fmt.Sprintf("%s%s: %s", rec.run.Describe(pair), text, e.Why)
	rec.Add(about)
}

// recordCrowded warns once for each virtual service whose hash table has become too
// small. The check of the file doesn't see discovered real servers.
func (rec *Recorder) recordCrowded() {
	before := rec.crowded
	rec.crowded = map[table.ServiceKey]bool{}
	for _, v := range rec.run.Config.Virtuals {
		key, buckets := v.Service.ServiceKey, pool.Buckets(v.Service.Scheduler)
		if buckets == 0 || len(v.Reals) <= buckets {
			continue
		}
		if rec.crowded[key] = true; !before[key] {
			why := fmt.Sprintf("the scheduler %s has only %d buckets for %d real servers", v.Service.Scheduler, buckets, len(v.Reals))
			rec.Add(event.Event{
				Kind: event.Virtual, Pair: table.Pair{Service: key}, Level: slog.LevelWarn, Message: "some real servers get no clients",
				Cause: why, Text: fmt.Sprintf("some real servers of %s get no clients: %s", v.Label(), why),
			})
		}
	}
}
