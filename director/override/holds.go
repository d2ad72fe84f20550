package override

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// A drain or disable is a hold, and a real server stays out while it has one. By names its holder: the user, with
// a suffix for `drain --keep`, so that a deploy script and a person with the same login have a hold each.
// Of the records that cover a real server, the newest of each holder counts, unless an Enable is newer.

// MaxUser is the longest name of a user that no holder shortens.
const MaxUser = MaxBy - len(status.KeepSuffix)

// Holder returns the By of a user's hold.
func Holder(user string, keep bool) string {
	if keep {
		user = Clean(user, MaxUser) + status.KeepSuffix
	}
	return Clean(user, MaxBy)
}

// isOf reports whether the record belongs to a user, with or without --keep.
func (m Override) isOf(user string) bool {
	return m.By == Holder(user, false) || m.By == Holder(user, true)
}

// HeldByOthers returns the users who hold the real server, unless one of them is among users.
func (c Cause) HeldByOthers(users []string) (others []string) {
	for _, h := range c.holds {
		if slices.ContainsFunc(users, h.override.isOf) {
			return nil
		}
		others = append(others, h.user())
	}
	slices.Sort(others)
	return slices.Compact(others)
}

// hasHolder reports whether the record begins or ends the hold of one holder.
func (m Override) hasHolder() bool { return m.Wish == Drain || m.Wish == Disable || m.Wish == Release }

// hold is a drain or disable of one real server.
type hold struct {
	override Override
	drained  *Override // result of the drain; nil: none is recorded
}

// isOut reports whether the hold waits for no connection.
func (h hold) isOut() bool { return h.override.Wish == Disable || h.drained != nil }

// user names the holder in a sentence.
func (h hold) user() string { return cmp.Or(h.status().By, "a user without a name") }

// compare puts the hold that decides first: a disable, else the drain that was over first, else the newest drain.
func (h hold) compare(o hold) int {
	outSince := func(h hold) int64 {
		switch {
		case h.override.Wish == Disable:
			return 0
		case h.drained != nil:
			return h.drained.Done.UnixNano()
		}
		return maxTime
	}
	return cmp.Or(cmp.Compare(outSince(h), outSince(o)), o.override.Version.Compare(h.override.Version), cmp.Compare(h.override.By, o.override.By))
}

func (h hold) status() status.Override {
	m := h.override
	user, keep := strings.CutSuffix(" "+m.By, status.KeepSuffix)
	out := status.Override{
		Wish: string(m.Wish), By: strings.TrimSpace(user), Keep: keep, Director: m.Version.Director, Reason: m.typedReason(), Since: m.Version.At(),
	}
	out.MoveSessions = m.MoveSessions
	if !m.Deadline.IsZero() {
		out.Deadline = new(m.Deadline)
	}
	if h.drained != nil {
		out.Ended, out.Cut = &h.drained.Done, h.drained.Cut
	}
	return out
}

// finish returns a result for each drain among the holds that has none. Without it, the real server would return to the
// table with weight 0 when the other holds end.
func finish(holds []hold, p table.Pair, now time.Time, cut uint32) (results []Override) {
	for _, h := range holds {
		if !h.isOut() {
			results = append(results, NewDrainResult(p, h.override.Version, now, cut))
		}
	}
	return results
}

// Holds returns the drains and disables of a real server. The first decides its state.
func (b Set) Holds(p table.Pair) (list []Override) {
	for _, h := range b.holdsOf(p) {
		list = append(list, h.override)
	}
	return list
}

func (b Set) holdsOf(p table.Pair) (holds []hold) {
	for _, m := range b.newestOfHolders(p) {
		if m.Wish == Release {
			continue
		}
		h := hold{override: m}
		if result, done := b.Done(p, m); done {
			h.drained = &result
		}
		holds = append(holds, h)
	}
	slices.SortFunc(holds, hold.compare)
	return holds
}

// newestOfHolders returns the newest record of each holder since the last Enable.
func (b Set) newestOfHolders(p table.Pair) (list []Override) {
	for m := range b.covering(p) {
		if !m.hasHolder() || b.hasEnded(m) {
			continue
		}
		if i := slices.IndexFunc(list, func(o Override) bool { return o.By == m.By }); i < 0 {
			list = append(list, m)
		} else if m.Version.Compare(list[i].Version) > 0 {
			list[i] = m
		}
	}
	if list == nil {
		return nil
	}
	enable := b.newestEnable(p)
	return slices.DeleteFunc(list, func(m Override) bool { return m.Version.Compare(enable.Version) <= 0 })
}

// newestEnable returns the zero value if there is none.
func (b Set) newestEnable(p table.Pair) (newest Override) {
	for m := range b.covering(p) {
		if m.Wish == Enable && !b.hasEnded(m) && m.Version.Compare(newest.Version) > 0 {
			newest = m
		}
	}
	return newest
}
