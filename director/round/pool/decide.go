package pool

import (
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// Decide applies the rules to the current state of the servers. m must come
// from Update with the same servers and time, or be the zero History, which is
// empty.
func Decide(r Rules, servers []Server, m History, now time.Time) Decision {
	d := Decision{Assignments: make([]Assignment, len(servers)), FailOpen: m.text(now)}
	scale, text := r.weightScale(servers)
	serving := 0
	for i, s := range servers {
		a := r.baseWeight(s, m, now, scale, text)
		if a.Weight > 0 && !a.Damped {
			serving++
		}
		d.Assignments[i] = a
	}
	r.restoreDamped(d.Assignments, serving)
	r.tiers(d.Assignments, servers)
	for _, a := range d.Assignments {
		if a.Weight > 0 {
			d.Up++
		}
	}
	if r.Fallback && d.Up < r.need() {
		d.Fallback, d.Why = true, "no real server is up"
		if d.Up > 0 {
			d.Why = fmt.Sprintf("too few real servers are up: %d, and min_up is %d", d.Up, r.need())
		}
		for i := range d.Assignments {
			if a := &d.Assignments[i]; a.Weight > 0 {
				a.Weight, a.Why = 0, "the fallback serves: "+d.Why
			}
		}
	}
	r.fit(d.Assignments, servers, scale)
	r.suspend(d.Assignments, servers, m, now)
	return d
}

// baseWeight returns the weight of a server before the rules that depend on the
// other servers.
func (r Rules) baseWeight(s Server, m History, now time.Time, scale uint32, text string) (a Assignment) {
	rec := m.records[s.Addr]
	switch {
	case s.Overridden: // the caller reports the reason
	case s.State == checker.Up:
		a = r.weigh(s, rec, now, scale, text)
		if rec.damped && r.Damping.MaxFailures > 0 {
			a.Damped, a.Passing, a.Until = true, true, rec.changed.Add(r.Damping.StableTime)
			a.Why = fmt.Sprintf("flapping: more than %d failures within %s, out until it is stable for %s (%s left)",
				r.Damping.MaxFailures, formatDuration(r.Damping.Within), formatDuration(r.Damping.StableTime), formatDuration(max(a.Until.Sub(now), 0)))
		}
	case s.waits():
		a.Weight = s.KernelWeight
	case m.keeps(s, rec):
		a = r.weigh(s, rec, now, scale, text)
		a.FailOpen, a.Passing, a.Until, a.Why = true, true, m.open.until, "kept in service by fail_open"
	default:
		a.Down = true
	}
	return a
}

// tiers sets the weight of backups that are not needed to 0. A server counts
// for its tier only after its slow start; until then, its backup serves too.
func (r Rules) tiers(list []Assignment, servers []Server) {
	last := 1
	for _, s := range servers {
		last = max(last, s.tier())
	}
	for tier := 1; tier < last; tier++ {
		up := 0
		for i, s := range servers {
			if a := list[i]; s.tier() <= tier && a.Weight > 0 && !a.Rising && !a.FailOpen {
				up++
			}
		}
		if up < r.need() {
			continue
		}
		for i, s := range servers {
			if a := &list[i]; s.tier() > tier && a.Weight > 0 {
				a.Weight, a.Down, a.Why = 0, a.FailOpen, ""
				if !a.Down {
					a.Why = fmt.Sprintf("backup, not needed: earlier tiers have %d up", up)
				}
			}
		}
		return
	}
}

// formatDuration formats a duration without needless digits.
func formatDuration(d time.Duration) string {
	if d >= 10*time.Second {
		return d.Round(time.Second).String()
	}
	return d.Round(100 * time.Millisecond).String()
}
