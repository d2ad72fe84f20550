package scorecard

import "fmt"

// score has the figures of a cell, as the mean of its runs.
type score struct {
	Failed     float64 // requests without a good answer
	Slow       float64 // requests whose good answer took more than a second
	Unweighted float64 // seconds that a healthy server had no weight, added up for all servers
}

// harmed is the number of requests whose clients noticed something.
func (s score) harmed() float64 { return s.Failed + s.Slow }

func (s score) plus(other score) score {
	return score{s.Failed + other.Failed, s.Slow + other.Slow, s.Unweighted + other.Unweighted}
}

func (s score) String() string { return fmt.Sprintf("%.0f/%.0f/%.1f", s.Failed, s.Slow, s.Unweighted) }

// outcome is a score, with the counts that must be 0 in each run.
type outcome struct {
	score
	Rejected   int // packets of the director that a server's firewall limit rejected
	Unaccepted int // with --retry: failed requests that no killed program had accepted
}

// combine returns the mean of the scores, and the sums of the counts.
func combine(runs []outcome) (all outcome) {
	for _, o := range runs {
		all.score = all.plus(o.score)
		all.Rejected += o.Rejected
		all.Unaccepted += o.Unaccepted
	}
	n := float64(len(runs))
	all.score = score{all.Failed / n, all.Slow / n, all.Unweighted / n}
	return all
}
