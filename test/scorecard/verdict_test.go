package scorecard

import (
	"fmt"
)

// mostCoreFailures limits the failed requests of all core cells together.
const mostCoreFailures = 350

// A figure is a number of a score that is compared with the releases. Lower is better.
type figure struct {
	name  string
	of    func(score) float64
	noise func(s setup, best float64) float64 // how much more than the best is not yet clearly worse

	// Clients come first: a release that harmed more requests sets no bar for this figure.
	secondary bool
}

var figures = []figure{
	{name: "failed", of: func(s score) float64 { return s.Failed }, noise: requestNoise},
	{name: "failed or slow", of: score.harmed, noise: requestNoise},
	{name: "without weight", of: func(s score) float64 { return s.Unweighted }, noise: weightNoise, secondary: true},
}

func requestNoise(s setup, best float64) float64 { return best/2 + 2 + 0.02*float64(s.rate) }

func weightNoise(s setup, best float64) float64 { return best/2 + 1 + s.interval.Seconds()/10 }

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
func worse(s setup, mine score, entries []entry) string {
	for _, f := range figures {
		best, found := f.best(mine, entries)
		bar := f.of(best.score)
		if found && f.of(mine) > bar+f.noise(s, bar) {
			return fmt.Sprintf("%s: %.1f, but %s has %.1f", f.name, f.of(mine), best.who, bar)
		}
	}
	return ""
}

// verdict says why a cell fails; "" if it passes.
func verdict(s setup, o outcome, entries []entry) string {
	switch {
	case o.Rejected > 0:
		return fmt.Sprintf("a firewall limit rejected the director %d times", o.Rejected)
	case o.Unaccepted > 0:
		return fmt.Sprintf("%d requests failed that no killed program had accepted", o.Unaccepted)
	}
	return worse(s, o.score, entries)
}
