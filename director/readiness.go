package director

import (
	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/table"
)

// Ready reports whether the kernel is programmed and every real server has had its first verdict. It leaves out those that
// discovery has added to an earlier list: all directors read that list, so all would fail together.
func (d *Director) Ready() bool {
	v := d.snapshot.Load()
	return v.isReady(d.opts.Checks, v.joined)
}

func (v *view) isReady(checks Checks, except map[table.Pair]bool) bool {
	if !v.kernel.Programmed {
		return false
	}
	states := checks.States()
	for _, virtual := range v.Config.Virtuals {
		for _, r := range virtual.Reals {
			pair := table.Pair{Service: virtual.Service.ServiceKey, Real: r.Addr}
			applied := v.Decision.Reason(pair).Rule != decide.NoVerdict
			lacksVerdict := r.Check.Type != checker.Off && (states[v.Checks[pair]] == checker.Unknown || !applied)
			if lacksVerdict && !except[pair] {
				return false
			}
		}
	}
	return true
}

// addJoined is for new lists of discovery. A first list belongs to the start, or to the reload that brought its source.
func (l *loop) addJoined(before facts.Running) {
	for key, v := range l.run.Virtuals {
		if v.Discover == nil || before.Virtuals[key].AwaitsDiscovery() {
			continue
		}
		for _, r := range v.Reals {
			if pair := (table.Pair{Service: key, Real: r.Addr}); before.Checks[pair] == "" {
				l.joined[pair] = true
			}
		}
	}
}
