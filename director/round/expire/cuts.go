package expire

import (
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/clients/deadconns"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// Cuts finds the real servers whose connections must end.
type Cuts struct {
	Run       facts.Running
	Last      decide.Decision
	Overrides *override.Manager

	Confirmed func(table.ServiceKey) bool // whether no other director may have chosen another writer
}

// Due returns the real servers of the virtual services in want that must have no TCP connections: a former writer, all but
// the chosen one, and those that are disabled or past the deadline of their drain.
func (c Cuts) Due(have, want table.State) (cuts []deadconns.Cut) {
	seen := map[table.Pair]bool{}
	add := func(key table.ServiceKey, r table.Real) {
		pair := table.Pair{Service: key, Real: r.Addr}
		entry, compared := want[key]
		_, stays := entry.Reals[r.Addr]
		if compared && !stays && c.Run.Config.VirtualOf(key).MayBeTCP() && !seen[pair] {
			seen[pair] = true
			v := c.Run.Virtuals[key]
			cuts = append(cuts, deadconns.Cut{
				Service: key, Marked: v.Marked, Real: r, CheckPort: checkPort(v, r),
				Exclusive: v.Exclusive, Confirmed: c.Confirmed(key),
			})
		}
	}
	for _, v := range c.Run.Exclusive {
		key := v.Service.ServiceKey
		for _, r := range have[key].Reals {
			add(key, r)
		}
		for _, r := range v.Reals {
			if writer := c.Last.Of(key).Writer; writer.IsValid() && writer.Addr() != r.Addr.Addr() {
				add(key, r.Real)
			}
		}
	}
	ordered, services := map[table.Pair]bool{}, map[table.ServiceKey]bool{}
	for pair, cause := range c.Overrides.Causes() {
		if _, compared := want[pair.Service]; compared && c.isOrdered(pair, cause, have) {
			ordered[pair], services[pair.Service] = true, true
		}
	}
	for key := range services {
		for _, r := range c.Run.Virtuals[key].Reals {
			if ordered[table.Pair{Service: key, Real: r.Addr}] {
				add(key, r.Real)
			}
		}
	}
	return cuts
}

// Members returns the real servers that a decision leaves in the table, and that can have TCP clients.
func Members(run facts.Running, d decide.Decision) (members []deadconns.Member) {
	for _, key := range slices.SortedFunc(maps.Keys(d), table.ServiceKey.Compare) {
		s := d[key]
		if !s.Wanted || !run.Config.VirtualOf(key).MayBeTCP() || run.Config.Director.IsCheckMark(key) {
			continue
		}
		v := run.Virtuals[key]
		for _, r := range s.Entry.Reals {
			members = append(members, deadconns.Member{
				Name: run.ServiceName(key), Service: s.Entry.Service, Marked: v.Marked,
				Real: r, CheckPort: checkPort(v, r),
			})
		}
	}
	return members
}

// checkPort returns the port on which a real server of a firewall mark is checked, or 0.
func checkPort(v config.Virtual, r table.Real) uint16 {
	if v.Service.FWMark == 0 {
		return 0
	}
	if i := slices.IndexFunc(v.Reals, func(c config.Real) bool { return c.Addr == r.Addr }); i >= 0 {
		return v.Reals[i].Check.Target.Port()
	}
	return 0
}

func (c Cuts) isOrdered(p table.Pair, cause override.Cause, have table.State) bool {
	var r status.Real
	cause.Describe(&r)
	overdue := r.Hold.Deadline != nil && !time.Now().Before(*r.Hold.Deadline)
	if r.State != status.StateDisabled && !overdue {
		return false
	}
	// A server that is out already may have been enabled while this director was stopped.
	_, inTable := have[p.Service].Reals[p.Real]
	removesNow := inTable && r.State != status.StateDraining
	return removesNow || c.Overrides.MayCut(p.Service, r.Hold.Since)
}
