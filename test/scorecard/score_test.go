package scorecard

import "cmp"

// score has the figures of a cell, as the mean of its runs.
type score struct {
	Failed     float64 // requests without a good answer; on a busy farm only those of new connections
	Slow       float64 // requests whose good answer took more than a second
	Unweighted float64 // seconds that a healthy server had no weight, added up for all servers
	Broken     float64 // in a cluster: long connections that ended; on a busy farm: failed requests on open ones
	Moves      float64 // in a cluster: how often a director added the VIP
	Moved      float64 // with persistence or a hash scheduler: users whom a second server has answered
}

// numbers returns the figures in the order of the stored file.
func (s *score) numbers() []*float64 {
	return []*float64{&s.Failed, &s.Slow, &s.Unweighted, &s.Broken, &s.Moves, &s.Moved}
}

// harmed is the number of requests whose clients noticed something.
func (s score) harmed() float64 { return s.Failed + s.Slow }

func (s score) plus(other score) score {
	for i, n := range s.numbers() {
		*n += *other.numbers()[i]
	}
	return s
}

// outcome is a score, with what no run may have.
type outcome struct {
	score
	Rejected   int // packets of the director that a server's firewall limit rejected
	Unaccepted int // with retry: failed requests that no killed program had accepted
	Bystanders int // with persistence: moved users whose server has not failed, as in a drain

	Violation  string // in a cluster: how the directors violated the farm's property
	KnownFault string // a violation that the story tolerates; the report prints it
}

// combine returns the mean of the scores, and the sums of the counts.
func combine(runs []outcome) (all outcome) {
	for _, o := range runs {
		all.score = all.plus(o.score)
		all.Rejected += o.Rejected
		all.Unaccepted += o.Unaccepted
		all.Bystanders += o.Bystanders
		all.Violation = cmp.Or(all.Violation, o.Violation)
		all.KnownFault = cmp.Or(all.KnownFault, o.KnownFault)
	}
	for _, n := range all.numbers() {
		*n /= float64(len(runs))
	}
	return all
}
