package pool

import "time"

// suspend marks the serving servers that accept no connections. Fail-open protects the silent ones while it is in
// effect, and if it would start as soon as their checks fail.
func (r Rules) suspend(list []Assignment, servers []Server, m History, now time.Time) {
	of, failing := 0, 0
	for _, s := range servers {
		switch {
		case s.Returning:
		case s.good() && !s.Unresponsive:
			of++
		case s.good() || m.records[s.Addr].failing(now, r.FailOpen.Within):
			of++
			failing++
		}
	}
	overload := !m.open.since.IsZero() || r.FailOpen.Percent > 0 && failing >= 2 && failing*100 > r.FailOpen.Percent*of
	for i, s := range servers {
		protected := overload && !s.RefusesConnections && !s.Returning
		list[i].Suspended = s.Unresponsive && list[i].Weight > 0 && !protected
	}
}
