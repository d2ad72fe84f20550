package override

import (
	"cmp"
	"slices"
	"sync"
)

// snapshot is a published Set with the values that many messages need. Each is computed at most once.
type snapshot struct {
	set        *Set
	digest     func() [8]byte // see Set.Digest
	endsDigest func() [8]byte // of the records with Ended
	ordered    func() []Override
}

// snapshot returns nil while the loop still reads the overrides.
func (r *Replicator) snapshot() *snapshot {
	set := r.manager.Published()
	if s := r.cached.Load(); set == nil || s != nil && s.set == set {
		return s
	}
	s := &snapshot{
		set:        set,
		digest:     sync.OnceValue(set.Digest),
		endsDigest: sync.OnceValue(set.endsDigest),
		ordered:    sync.OnceValue(func() []Override { return set.newsFor(Set{}) }),
	}
	r.cached.Store(s)
	return s
}

// newsFor returns the records that known lacks, in the order for sending: the newest first, each drain before its results,
// and what has ended last.
func (b Set) newsFor(known Set) []Override {
	var news []Override
	rank := map[Version]int{} // one for all overrides of a version, so that no result comes before its drain
	for _, m := range b.records {
		if m.Wish != "" && !m.Ended {
			rank[m.Version] = -1
		}
		if known.lacks(m) {
			news = append(news, m)
		}
	}
	slices.SortFunc(news, func(x, y Override) int {
		if x.Version == y.Version {
			return cmp.Or(cmp.Compare(y.Wish, x.Wish), x.Key.compare(y.Key))
		}
		return cmp.Or(cmp.Compare(rank[x.Version], rank[y.Version]), y.Version.Compare(x.Version))
	})
	return news
}
