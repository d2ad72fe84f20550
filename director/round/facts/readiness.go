package facts

import (
	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// HasAllVerdicts reports whether a decision follows the first verdict of each real server, except for some.
func (run Running) HasAllVerdicts(d decide.Decision, states map[checker.ID]checker.State, except Joined) bool {
	for _, virtual := range run.Config.Virtuals {
		for _, r := range virtual.Reals {
			pair := table.Pair{Service: virtual.Service.ServiceKey, Real: r.Addr}
			applied := d.Reason(pair).Rule != decide.NoVerdict
			lacksVerdict := r.Check.Type != checker.Off && (states[run.Checks[pair]] == checker.Unknown || !applied)
			if lacksVerdict && !except[pair] {
				return false
			}
		}
	}
	return true
}

// Joined has the real servers that discovery has added to an earlier list, until their first verdict.
type Joined map[table.Pair]bool

// Add is for new lists of discovery. A first list belongs to the start, or to the reload that brought its source.
func (j Joined) Add(before, now Running) {
	for key, v := range now.Virtuals {
		if v.Discover == nil || before.Virtuals[key].AwaitsDiscovery() {
			continue
		}
		for _, r := range v.Reals {
			if pair := (table.Pair{Service: key, Real: r.Addr}); before.Checks[pair] == "" {
				j[pair] = true
			}
		}
	}
}
