package pool

import (
	"fmt"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// updateDamping starts and ends the damping of one server. Damping ends when
// its state has not changed for StableTime; its earlier failures then no longer
// count.
func (p Policy) updateDamping(rec *record, s Server, now time.Time) Event {
	if p.Damping.MaxFailures <= 0 {
		rec.falls, rec.damped = nil, false
		return Event{}
	}
	if rec.damped {
		if now.Sub(rec.changed) < p.Damping.StableTime {
			return Event{}
		}
		rec.damped, rec.falls = false, nil
		if s.State == checker.Up && p.SlowStart > 0 {
			rec.rising = now
		}
		why := "no change for " + formatDuration(p.Damping.StableTime)
		return Event{Real: s.Addr, Text: "real server is stable again", State: "stable again", Why: why}
	}
	old := func(t time.Time) bool { return now.Sub(t) >= p.Damping.Within }
	if slices.ContainsFunc(rec.falls, old) {
		rec.falls = slices.DeleteFunc(slices.Clone(rec.falls), old)
	}
	if len(rec.falls) <= p.Damping.MaxFailures {
		return Event{}
	}
	rec.damped, rec.falls = true, nil
	why := fmt.Sprintf("%d failures within %s, out until it is stable for %s",
		p.Damping.MaxFailures+1, formatDuration(p.Damping.Within), formatDuration(p.Damping.StableTime))
	return Event{Real: s.Addr, Alarm: true, Text: "real server is flapping", State: "flapping", Why: why}
}

// restoreDamped keeps damped servers out, unless too few others serve: damping
// must never cause an outage.
func (r Rules) restoreDamped(list []Assignment, serving int) {
	for i := range list {
		switch a := &list[i]; {
		case !a.Damped:
		case serving < r.need():
			a.Why, a.Damped = "flapping, but kept in service: too few others are up", false
		default:
			a.Weight = 0
		}
	}
}
