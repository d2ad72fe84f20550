package mirror

import (
	"slices"
	"time"
)

// cause is why the mirror may lack entries of the kernel. Of several causes, the last one in the list counts.
type cause int

const (
	noGap       cause = iota
	interrupted       // this process has started, or something on this machine has stopped the master's messages
	overloaded        // traffic has caused more records than the relay or the machine could take, or many stale entries
	tooLarge          // the entries have exceeded the memory limit
)

// gap says whether the mirror may lack entries of the kernel. Only its methods change it.
//
// Three things close every gap: a short list, a table of each group, and the longest timeout, after which each entry
// has expired or has been reported. A long list takes a whole CPU, so traffic alone never causes one to be read.
type gap struct {
	cause   cause
	since   Generation // began with the last loss; it stays when the gap closes
	opened  time.Time  // when that loss happened
	wanted  bool       // even a long list is read; never with noGap or tooLarge
	adopted []string   // the groups whose tables have come since the loss
}

func (g *gap) isClosed() bool { return g.cause == noGap }

// intact reports whether no record was lost since a generation.
func (g *gap) intact(since Generation) bool { return since >= g.since }

// open follows a loss of records. What was under way to close an earlier gap no longer counts.
func (g *gap) open(c cause, since Generation, now time.Time) {
	*g = gap{cause: max(g.cause, c), since: since, opened: now}
}

// want follows another director's request for a table. Clients can cause such a request, but not a director's start.
func (g *gap) want(starting bool) {
	if g.cause == interrupted || g.cause == overloaded && starting {
		g.wanted = true
	}
}

// raiseLimit follows a higher memory limit.
func (g *gap) raiseLimit() {
	if g.cause == tooLarge {
		g.cause = interrupted
	}
}

// adopt follows a table of some groups that was asked for in a generation.
func (g *gap) adopt(groups []string, since Generation) {
	if g.intact(since) {
		g.adopted = slices.Compact(slices.Sorted(slices.Values(append(g.adopted, groups...))))
	}
}

// close says that the mirror has got all entries that are older than a generation.
func (g *gap) close(since Generation) {
	if g.intact(since) {
		*g = gap{since: g.since, opened: g.opened}
	}
}
