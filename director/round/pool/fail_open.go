package pool

import (
	"fmt"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

type failOpenPeriod struct {
	since, until time.Time // since is zero: fail-open is not in effect
	failing, of  int
}

const over = "fail_open has ended"

// updateFailOpen starts and ends a fail-open period.
//
// It starts when more than Percent of the servers that were good have failed
// within Within, and at least two of them: one failed server is an ordinary
// failure, and the last server of a pool that has shrunk must not keep the
// fallback out. A pool of one server needs only that one. It ends when Percent or fewer of them fail, after Hold, or when
// all that fail refuse connections, which overload does not explain, whichever
// is first.
func (p Policy) updateFailOpen(m *History, servers []Server, now time.Time) Event {
	f := p.FailOpen
	if f.Percent <= 0 {
		m.close(servers, true)
		return Event{}
	}
	of, failing, doubtful := 0, 0, 0
	for _, s := range servers {
		rec := m.records[s.Addr]
		switch {
		case s.Returning:
		case rec.good:
			of++
		case rec.failing(now, f.Within):
			of++
			failing++
			if !rec.refused {
				doubtful++
			}
		}
	}
	many := failing*100 > f.Percent*of
	switch {
	case m.open.since.IsZero() && many && failing >= min(2, len(servers)) && doubtful > 0:
		m.open = failOpenPeriod{since: now, until: now.Add(f.Hold), failing: failing, of: of}
		m.keep(servers, now, f.Within)
		return Event{Alarm: true, Text: "fail_open keeps failing real servers in service", Why: fmt.Sprintf("%d of %d failed within %s; ends when %d %% or fewer fail, after %s at the latest",
			failing, of, formatDuration(f.Within), f.Percent, formatDuration(f.Hold))}
	case m.open.since.IsZero():
	case !many:
		m.close(servers, false)
		return Event{Text: over, Why: fmt.Sprintf("%d of %d real servers fail", failing, of)}
	case doubtful == 0:
		m.close(servers, false)
		return Event{Alarm: true, Text: over, Why: "all failing real servers refuse connections and are taken out"}
	case !now.Before(m.open.until):
		m.close(servers, true)
		return Event{Alarm: true, Text: over, Why: fmt.Sprintf("%d of %d real servers still fail after %s and are taken out", failing, of, formatDuration(f.Hold))}
	default:
		m.open.failing, m.open.of = failing, of
		m.keep(servers, now, f.Within)
	}
	return Event{}
}

// failing reports whether a server counts as failed for fail-open.
func (rec record) failing(now time.Time, within time.Duration) bool {
	return rec.kept || !rec.failed.IsZero() && now.Sub(rec.failed) < within
}

// keep adds the failed servers to the current fail-open period. Such a failure
// does not count for damping, because the server itself may be stable.
func (m *History) keep(servers []Server, now time.Time, within time.Duration) {
	for _, s := range servers {
		rec := m.records[s.Addr]
		switch {
		case rec.good && rec.kept:
			rec.kept = false
		case !rec.good && !rec.kept && rec.failing(now, within):
			rec.kept = true
			rec.falls = slices.DeleteFunc(slices.Clone(rec.falls), func(t time.Time) bool { return !t.Before(rec.failed) })
		default:
			continue
		}
		m.records[s.Addr] = rec
	}
}

// close ends the fail-open period. Servers that still fail get no more traffic.
// If forget is true, their failures can't start the next period.
func (m *History) close(servers []Server, forget bool) {
	m.open = failOpenPeriod{}
	for _, s := range servers {
		rec, ok := m.records[s.Addr]
		if !ok || !rec.kept && !(forget && !rec.failed.IsZero()) {
			continue
		}
		if rec.kept = false; forget {
			rec.failed = time.Time{}
		}
		m.records[s.Addr] = rec
	}
}

// keeps reports whether fail-open keeps a server in service that is down.
func (m History) keeps(s Server, rec record) bool {
	return !m.open.since.IsZero() && s.State == checker.Down && rec.kept && !rec.refused
}

func (m History) text(now time.Time) string {
	if m.open.since.IsZero() {
		return ""
	}
	return fmt.Sprintf("fail_open: %d of %d real servers fail and are kept in service, for %s more at most", m.open.failing, m.open.of, formatDuration(max(m.open.until.Sub(now), 0)))
}

// RefusesConnections reports whether a real server is down for a reason that overload
// does not explain: its kernel refuses connections because nothing listens, or no host
// answers for its address on the local network.
func RefusesConnections(status checker.Status) bool {
	if len(status.Checks) > 0 {
		status = status.Checks[checker.Decisive(status.Checks)]
	}
	return !status.Last.OK && status.Last.Refused
}
