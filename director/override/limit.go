package override

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/table"
)

// maxInactive limits each kind of record about real servers that are not in the configuration. This bounds the size of the file
// and of the messages if addresses come and go for years.
const maxInactive = 1024

// dropOldest applies the limit. Without a record, an override that it has canceled could apply again, so two groups are exempt:
//   - The records about configured real servers. Each real server has only a few keys.
//   - The held keys. A director that is away may still have an older record for them. Their number doesn't grow meanwhile.
func (b Set) dropOldest(named func(Key) bool, limit int) Set {
	if b.Len() <= limit {
		return b
	}
	outs := b.outsByMachine()
	var absent, canceling, hiding []Override // each has its own limit, so that many of one kind don't displace another
	for _, m := range b.records {
		switch {
		case m.Director != "" || m.Wish == "": // there are as many as directors and drains
		case b.inConfig[m.Key] || b.held[m.Key] || named(m.Key):
		case !m.inactive() || m.isTombstone(): // a tombstone stays as long as its override would have
			absent = append(absent, m)
		case slices.ContainsFunc(outs[m.Real.Addr()], m.hides):
			hiding = append(hiding, m)
		default:
			canceling = append(canceling, m)
		}
	}
	if max(len(absent), len(canceling), len(hiding)) <= limit {
		return b
	}
	b.records = maps.Clone(b.records)
	for _, list := range [][]Override{absent, canceling, hiding} {
		slices.SortFunc(list, b.newestFirst)
		for _, m := range list[min(limit, len(list)):] {
			delete(b.records, m.id())
		}
	}
	return b.prune()
}

// newestFirst counts an override that has ended from its end. The order is total, so that all directors drop the same records.
func (b Set) newestFirst(x, y Override) int {
	changed := func(m Override) int64 { return max(m.Version.Time, b.ended[m.Key].After) }
	return cmp.Or(cmp.Compare(changed(y), changed(x)), y.Version.Compare(x.Version), x.compare(y))
}

// outsByMachine returns the drains and disables that may still apply, here or on a director that is away.
func (b Set) outsByMachine() map[netip.Addr][]Override {
	outs := map[netip.Addr][]Override{}
	for _, m := range b.records {
		takesOut := m.Wish == Drain || m.Wish == Disable
		if takesOut && (!b.hasEnded(m) || b.held[m.Key]) {
			outs[m.Real.Addr()] = append(outs[m.Real.Addr()], m)
		}
	}
	return outs
}

// hides reports whether m cancels a drain or disable of its machine for some real server.
func (m Override) hides(out Override) bool {
	var all table.ServiceKey
	sameService := m.Service == out.Service || m.Service == all || out.Service == all
	samePort := m.Real == out.Real || m.AllPorts || out.AllPorts
	cancels := m.Wish == Enable || m.Wish == Release && m.By == out.By
	return cancels && sameService && samePort && m.Version.Compare(out.Version) > 0
}

// keysToHold returns Set.held for the next change. It includes the keys of canceling records, because an operator can
// cancel an override before the Replicator notices that a director is gone.
func (m *Manager) keysToHold() map[Key]bool {
	if !m.behind.Load() {
		return nil
	}
	if len(m.set.held) > 0 {
		return m.set.held
	}
	held := map[Key]bool{}
	for _, o := range m.set.records {
		if o.Wish != "" && o.Director == "" {
			held[o.Key] = true
		}
	}
	return held
}

// releaseKeys ends the exemption of the held keys once all directors have caught up.
func (m *Manager) releaseKeys() {
	if len(m.set.held) > 0 && !m.behind.Load() {
		m.replace(m.set)
	}
}

// setBehind records whether another director may lack records.
func (r *Replicator) setBehind(ctx context.Context, behind bool) {
	r.manager.behind.Store(behind)
	if !behind && len(r.manager.Published().held) > 0 {
		_ = r.merge(ctx, nil) // the loop calls releaseKeys; the next round repeats this if it fails
	}
}
