package override

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/table"
)

// The requests about an unlisted real server must not pass to another one that gets its address.

// arrivals compares the real servers of the next configuration with those that were unlisted before.
type arrivals struct {
	next    realIndex
	sources map[table.ServiceKey]*config.Discover
	origins map[table.Pair]*config.Origin
	listed  map[table.Pair]listing
	absent  map[netip.Addr][]table.Pair
}

// endReused ends the requests whose addresses return in next with other real servers. It does so during a trial, too.
func (m *Manager) endReused(before Set, next *config.Config) Set {
	a := arrivals{next: realIndex{cfg: next}, sources: sourcesOf(next), listed: before.listed, absent: map[netip.Addr][]table.Pair{}}
	for p, l := range before.listed {
		if l.Absent && a.sources[p.Service] != nil {
			a.absent[p.Real.Addr()] = append(a.absent[p.Real.Addr()], p)
		}
	}
	if len(a.absent) == 0 {
		return before
	}
	a.origins = originsIn(next, a.sources)
	set, newest := before.withOwnMaps(), before.newestTime()
	for _, o := range before.Records() {
		if !o.canEnd() || o.Wish == AddReal || before.hasEnded(o) || slices.ContainsFunc(m.reals.covered(o.Key), a.hasStayed) {
			continue
		}
		pair, why := a.replaced(o.Key)
		if why == "" {
			continue
		}
		set.end(o.Key, ending{Version: o.Version, Tentative: !m.heldVIP(o.Key), After: newest})
		delete(set.inConfig, o.Key)
		o.Ended = true
		set.records[o.id()] = o
		m.events = append(m.events, event.Event{
			Level: slog.LevelInfo, Message: "operator command (such as drain) ended: not the same real server", Pair: pair,
			Kind: event.Operator, Cause: why, Text: fmt.Sprintf("%s no longer has the %s: %s", m.Describe(pair), o.Cause(), why),
		})
	}
	return set
}

// hasStayed reports whether a real server that the director knows has been there all along. One that a source lists has
// a listing then.
func (a *arrivals) hasStayed(p table.Pair) bool {
	if l, ok := a.listed[p]; ok {
		return !l.Absent
	}
	return a.origins[p] == nil || a.origins[p].Source == ""
}

// replaced returns an absent real server of a key, and why none that the key covers now is one of those. why is "" if one may be.
func (a *arrivals) replaced(k Key) (old table.Pair, why string) {
	for _, p := range a.absent[k.Real.Addr()] {
		if !k.Covers(p) {
			continue
		}
		for _, now := range a.next.covered(k) {
			if old, why = p, a.difference(p, now); why == "" {
				return old, ""
			}
		}
	}
	return old, why
}

// difference says why the real server now is not the absent one old, or returns "".
func (a *arrivals) difference(old, now table.Pair) string {
	l, id := a.listed[old], ""
	if origin := a.origins[now]; origin != nil {
		id = origin.ID
	}
	if id == "" && now.Service == old.Service { // the list of another virtual service may never have names
		l.ID = ""
	}
	switch {
	case l.ID != "" && id != "" && l.ID != id:
		return fmt.Sprintf("its address has passed from %s to %s", l.ID, id)
	case !l.Left.IsZero() && !time.Now().Before(l.until(a.sources[old.Service], a.next.cfg)):
		return "it was not listed for " + time.Since(l.Left).Round(time.Second).String()
	}
	return ""
}
