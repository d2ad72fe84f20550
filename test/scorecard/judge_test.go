package scorecard

import (
	"cmp"
	"fmt"
)

// mostCoreFailures limits the failed requests of all core cells together.
const mostCoreFailures = 350

// A figure is a number of a score that is compared with the releases. Lower is better.
type figure struct {
	name  string
	of    func(score) float64
	noise func(c cell, best float64) float64 // how much more than the best is not yet clearly worse

	// Clients come first: a release that harmed more requests sets no bar for this figure.
	secondary bool
}

var figures = []figure{
	{name: "failed", of: func(s score) float64 { return s.Failed }, noise: requestNoise},
	{name: "failed or slow", of: score.harmed, noise: requestNoise},
	{name: "without weight", of: func(s score) float64 { return s.Unweighted }, noise: weightNoise, secondary: true},
	{name: "broken", of: func(s score) float64 { return s.Broken }, noise: countNoise},
	{name: "users moved", of: func(s score) float64 { return s.Moved }, noise: userNoise},
	{name: "moves", of: func(s score) float64 { return s.Moves }, noise: countNoise, secondary: true},
}

// requestNoise has 20 ms of traffic, because the moment of ipvsd's next look at the connections is chance.
// Under random loss, it is also chance whether the VIP moves, and when.
func requestNoise(c cell, best float64) float64 {
	if c.gray.random {
		return best + 10
	}
	return best/2 + 2 + 0.02*float64(c.setup.rate)
}

func userNoise(_ cell, best float64) float64 { return best/2 + 2 }

// countNoise is for broken connections and moves.
func countNoise(c cell, best float64) float64 {
	if c.gray.random {
		return best + 2
	}
	return best/2 + 0.5
}

// weightNoise is larger if a story affects all servers: rounds of one release then differed by about an interval.
func weightNoise(c cell, best float64) float64 {
	interval := c.setup.interval.Seconds()
	if c.story.rolls {
		return best/2 + 1 + interval
	}
	return best/2 + 1 + interval/10
}

// best returns the release with the lowest figure, or the accepted trade if that allows more.
func (f figure) best(mine score, entries []entry) (best entry, found bool) {
	for _, e := range entries {
		if !e.isRelease() || f.secondary && e.score.harmed() > mine.harmed()+1 {
			continue
		}
		if !found || f.of(e.score) < f.of(best.score) {
			best, found = e, true
		}
	}
	for _, e := range entries {
		if found && e.who == accepted && f.of(e.score) > f.of(best.score) {
			best = e
		}
	}
	return best, found
}

// worse says in which figure a score is clearly worse than the cell's entries allow; "" if in none.
func worse(c cell, mine score, entries []entry) string {
	for _, f := range figures {
		best, found := f.best(mine, entries)
		bar := f.of(best.score)
		if found && f.of(mine) > bar+f.noise(c, bar) {
			return fmt.Sprintf("%s: %.1f, but %s has %.1f", f.name, f.of(mine), best.who, bar)
		}
	}
	return ""
}

// brokenPromise says what has happened that no run may have; "" if nothing.
func brokenPromise(o outcome) string {
	switch {
	case o.Rejected > 0:
		return fmt.Sprintf("a firewall limit rejected the director %d times", o.Rejected)
	case o.Unaccepted > 0:
		return fmt.Sprintf("%d requests failed that no killed program had accepted", o.Unaccepted)
	case o.Bystanders > 0:
		return fmt.Sprintf("%d sticky users lost their session although their server worked", o.Bystanders)
	}
	return o.Violation
}

// goal returns the part of keepalived's failures that a cell may have, and its name; 0 if it has no goal.
func (c cell) goal() (part float64, name string) {
	switch {
	case c.setup.traffic.busy:
		return 0.1, "a tenth"
	case c.story.crash && c.setup.has(sticky):
		return 0.5, "half"
	}
	return 0, ""
}

// missedGoal says by how much a cell misses its goal; "" if it doesn't.
func missedGoal(c cell, mine score, entries []entry) string {
	part, name := c.goal()
	for _, e := range entries {
		if part > 0 && e.who == keepalived && mine.Failed > part*e.score.Failed {
			return fmt.Sprintf("failed: %.1f, more than %s of keepalived's %.1f", mine.Failed, name, e.score.Failed)
		}
	}
	return ""
}

// verdict says why a cell fails; "" if it passes.
func verdict(c cell, o outcome, entries []entry) string {
	return cmp.Or(brokenPromise(o), worse(c, o.score, entries), missedGoal(c, o.score, entries))
}
