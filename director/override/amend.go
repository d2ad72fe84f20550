package override

import (
	"cmp"
	"slices"

	"github.com/ipvsd/ipvsd/director/table"
)

// A user who repeats a drain or disable with another reason amends the hold: it keeps its age, its deadline, and its
// place among the holds of others. The amended record has the next version after the old one, so every director
// prefers it, and it inherits the results of the drain.

// amended returns the version of a record that amends one with version v.
func (v Version) amended() Version { return Version{Time: v.Time + 1, Director: v.Director} }

// amends reports whether a request for a key continues its user's hold on a real server, instead of replacing it.
func (r Request) amends(key Key, own hold, isOut bool) bool {
	if r.Wish == Drain && isOut { // a disable stays one
		return true
	}
	if !own.override.Key.includes(key) { // the request also covers real servers that are added later
		return false
	}
	onlyReason := r.Reason != "" && r.Deadline == 0
	if r.Wish == Disable {
		return onlyReason && own.override.Wish == Disable
	}
	return onlyReason || r.Joins
}

// amend returns the records that carry out a request for a key by amending its user's holds. There are none if the
// holds already say the same. ok is false if one of the real servers needs a new hold.
func (b Set) amend(t Target, key Key, isOut func(table.Pair) bool) (records []Override, ok bool) {
	var changed bool
	for _, p := range t.covered(key) {
		own, isHeld := holdOf(b.holdsOf(p), Clean(t.By, MaxBy))
		if !isHeld || !t.amends(key, own, isOut(p)) {
			return nil, false
		}
		m := own.override
		m.Reason = cmp.Or(storedReason(t.Reason, MaxReason), m.Reason)
		if !isOut(p) {
			m.MoveSessions = m.MoveSessions || t.MoveSessions
		}
		changed = changed || m != own.override
		if !key.includes(m.Key) { // the other real servers of that hold keep their reason
			m.Key = Key{Service: p.Service, Real: p.Real}
		}
		m.Version, m.Ended = m.Version.amended(), false
		records = append(records, m)
	}
	if !changed {
		return nil, true
	}
	return records, true
}

// includes reports whether k covers all real servers that o can cover.
func (k Key) includes(o Key) bool {
	return k.Covers(table.Pair{Service: o.Service, Real: o.Real}) && (k.AllPorts || !o.AllPorts)
}

// holdOf returns the hold of a holder.
func holdOf(holds []hold, holder string) (_ hold, ok bool) {
	i := slices.IndexFunc(holds, func(h hold) bool { return h.override.By == holder })
	if i < 0 {
		return hold{}, false
	}
	return holds[i], true
}

// inheritedResults returns the results of the drains that records amend. Each director derives them, because
// a result may arrive later than its drain, and the real server must not return to the table meanwhile.
func (m *Manager) inheritedResults(records []Override) (results []Override) {
	for _, o := range records {
		for _, p := range m.reals.covered(o.Key) {
			old, _ := holdOf(m.set.holdsOf(p), o.By)
			if old.drained != nil && o.Version == old.override.Version.amended() {
				results = append(results, NewDrainResult(p, o.Version, old.drained.Done, old.drained.Cut))
			}
		}
	}
	return results
}
