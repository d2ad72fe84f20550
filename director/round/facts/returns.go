package facts

import (
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	secondTry = 3 * time.Second // for a program that was still starting at the first

	// ReturnTime covers both additional checks of a returning real server, unless they are slow.
	ReturnTime = 5 * time.Second

	justReturned = time.Minute // until the status can tell whether its clients fail
)

// BeginReturns lets real servers that are back wait for a new check.
func (f *Collector) BeginReturns(back []table.Pair, now time.Time) {
	for _, pair := range back {
		f.setReturn(pair, decide.Return{Since: now})
	}
	f.updateReturns(now)
}

func (f *Collector) setReturn(pair table.Pair, back decide.Return) {
	f.Reals.Change(pair, func(r *decide.RealServer) { r.Return = back })
}

// returning yields the real servers that wait for a new check.
func (f *Collector) returning(yield func(table.Pair, decide.Return) bool) {
	for pair, r := range f.Reals {
		if r.IsReturning() && !yield(pair, r.Return) {
			return
		}
	}
}

// updateReturns returns the configured real servers that no longer wait for a check.
func (f *Collector) updateReturns(now time.Time) (ended []table.Pair) {
	for pair, back := range f.returning {
		var passed bool
		passed, back.Failed = f.resultsSince(pair, back.Since)
		isConfigured := f.Checks[pair] != ""
		if isConfigured && !passed && !f.Reals[pair].IsOverridden() {
			f.setReturn(pair, back)
			continue
		}
		f.setReturn(pair, decide.Return{})
		f.returnedAt[pair] = now
		if isConfigured {
			ended = append(ended, pair)
		}
	}
	maps.DeleteFunc(f.returnedAt, func(_ table.Pair, at time.Time) bool { return now.Sub(at) > justReturned })
	return ended
}

// JustBack returns the real servers that are returning, or were until a short while ago.
func (f *Collector) JustBack() []table.Pair {
	pairs := slices.Collect(maps.Keys(f.returnedAt))
	for pair := range f.returning {
		pairs = append(pairs, pair)
	}
	return pairs
}

// AwaitsReturns reports whether a returning real server needs rounds that no new verdict causes.
func (f *Collector) AwaitsReturns() bool {
	for pair, r := range f.returning {
		if r.Tries < 2 || f.Verdict(pair) != checker.Down {
			return true
		}
	}
	return false
}

// resultsSince reports whether each check of a real server has passed since a time or can't tell, and whether one has failed.
func (f *Collector) resultsSince(pair table.Pair, since time.Time) (passed, failed bool) {
	status, passed := f.Checker.Status(f.Checks[pair])
	for _, c := range eachCheck(status) {
		switch {
		case c.Last.Start.IsZero(): // it is never run, or its first result will be new anyway
		case c.Last.Start.Before(since):
			passed = false
		case !c.Last.OK && !c.Last.Void:
			return false, true
		}
	}
	return passed, false
}

func eachCheck(status checker.Status) []checker.Status {
	if status.Checks == nil {
		return []checker.Status{status}
	}
	return status.Checks
}

// DueReturns returns the checks of the real servers that are due for an additional run.
func (f *Collector) DueReturns(now time.Time) (due []checker.ID) {
	for pair, r := range f.returning {
		again := r.Tries == 1 && r.Failed && now.Sub(r.Since) >= secondTry
		if r.Tries == 0 || again {
			r.Tries++
			f.setReturn(pair, r)
			due = append(due, f.Checks[pair])
		}
	}
	return due
}
