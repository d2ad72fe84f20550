package pool

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// History has the past of one virtual service's servers. It is a value: Update
// returns a new one and never modifies its argument. The zero value is empty.
type History struct {
	records map[netip.AddrPort]record
	open    failOpenPeriod
}

// record is what was seen of one server.
type record struct {
	good    bool          // it could serve at the last update
	state   checker.State // at the last update
	first   bool          // it was there at the first update and has had no verdict since
	rising  time.Time     // when its slow start began; zero: it is in none
	failed  time.Time     // when it last went down; zero once it is up
	changed time.Time     // when it last went up or down
	falls   []time.Time   // times when it went down, within Damping.Within; replaced, never modified
	damped  bool
	kept    bool // it failed in the current fail-open period
	refused bool // it has refused connections since it went down
}

// Event is a change that operators should know about.
type Event struct {
	Real  netip.AddrPort // zero: it concerns the virtual service
	Alarm bool
	Text  string // what has happened
	State string // what the real server is now: flapping, stable again
	Why   string
}

// Update returns the history with the current state of the servers added. The
// policy may have changed since the last update.
func Update(p Policy, servers []Server, m History, now time.Time) (History, []Event) {
	out := History{records: make(map[netip.AddrPort]record, len(servers)), open: m.open}
	var events []Event
	for _, s := range servers {
		rec, known := m.records[s.Addr]
		if !known {
			// The first update has no past to compare with. Servers that are up
			// or have no verdict yet count as up for a long time, because a
			// director's start does not mean that they need a slow start.
			rec = record{good: s.good() && m.records == nil || s.waits() && s.KernelWeight > 0, state: s.State, first: m.records == nil}
		}
		p.observe(&rec, s, now)
		out.records[s.Addr] = rec
	}
	if e := p.updateFailOpen(&out, servers, now); e.Text != "" {
		events = append(events, e)
	}
	for _, s := range servers { // after updateFailOpen, which removes entries from falls
		rec := out.records[s.Addr]
		if e := p.updateDamping(&rec, s, now); e.Text != "" {
			events = append(events, e)
		}
		out.records[s.Addr] = rec
	}
	return out, events
}

func (p Policy) observe(rec *record, s Server, now time.Time) {
	fell := rec.good && !s.Overridden && s.State == checker.Down
	rose := !rec.good && !rec.first && s.good() && !s.waits()
	if s.State != rec.state && s.State != checker.Unknown && rec.state != checker.Unknown {
		rec.changed = now
	}
	rec.good, rec.state = s.good(), s.State
	rec.first = rec.first && s.State == checker.Unknown && !s.Overridden
	switch {
	case s.Overridden:
		rec.rising, rec.failed, rec.kept = time.Time{}, time.Time{}, false
	case fell:
		rec.rising, rec.failed, rec.changed = time.Time{}, now, now
		rec.falls = append(slices.Clone(rec.falls), now)
	case s.State == checker.Up:
		rec.failed = time.Time{}
		if rose {
			rec.rising = now
		}
	}
	if s.Returning { // it may never have worked, so its failure is no sign of overload
		rec.failed = time.Time{}
	}
	if s.RefusesConnections && s.State == checker.Down {
		rec.refused = true
	} else if s.State == checker.Up {
		rec.refused = false
	}
	if _, rising := p.slowStartProgress(*rec, now); !rising {
		rec.rising = time.Time{}
	}
}

// Next returns when a decision may change without a new event; zero means
// never.
func (m History) Next(p Policy, now time.Time) time.Time {
	next := m.open.until
	sooner := func(t time.Time) {
		if next.IsZero() || t.Before(next) {
			next = t
		}
	}
	for rec := range maps.Values(m.records) {
		if _, rising := p.slowStartProgress(rec, now); rising {
			step := p.step()
			sooner(rec.rising.Add(now.Sub(rec.rising).Truncate(step) + step))
		}
		if rec.damped {
			sooner(rec.changed.Add(p.Damping.StableTime))
		}
	}
	return next
}
