package checker

import "net/netip"

// sourceChoice is for a check whose source would be a VIP. It begins with the kernel's choice, because a server with
// a REDIRECT rule does answer a VIP, and may answer nothing else.
type sourceChoice struct {
	Source
	from    netip.Addr // Other, or zero for the kernel's choice
	settled bool       // a run has reached the server, or both sources have failed
	waiting bool       // the first failure waits for the result from the other source
}

// reached reports whether the real server could answer the source of the check.
func (r Result) reached() bool { return r.ShowsAnswer() || r.Refused && !r.NoAnswer }

// from returns the source for the next run; zero: the kernel chooses.
func (j *sharedCheck) from() netip.Addr {
	if j.source != nil {
		return j.source.from
	}
	return j.spec.Source
}

// updateSource begins a new choice if the kernel's has changed, and reports that.
func (s *schedule) updateSource(j *sharedCheck) (changed bool) {
	var now Source
	if j.spec.hasFreeSource() {
		now = s.env.sources.lookUp(j.server()).Source
	}
	switch {
	case !now.Other.IsValid() && j.source != nil:
		j.source = nil
	case now.Other.IsValid() && (j.source == nil || j.source.Source != now):
		j.source = &sourceChoice{Source: now}
	default:
		return false
	}
	j.probe = nil
	return true
}

// useSource is for a source that has reached the real server.
func (s *schedule) useSource(j *sharedCheck, from netip.Addr) {
	if from != j.source.from {
		j.probe = nil
	}
	j.source.from, j.source.settled = from, true
	s.env.sources.update(j.server(), func(server *serverSource) { server.sourceChoice = *j.source })
}

// tryOtherSource repeats a run that hasn't reached the real server from the other source. It reports whether
// it records the outcome itself, later. Only the first failure waits like that, so a death is noticed no later.
func (s *schedule) tryOtherSource(o outcome) (withheld bool) {
	j := o.job
	if !o.result.OK { // not every change of a route has an event
		s.env.sources.update(j.server(), func(server *serverSource) { server.current = false })
	}
	changed := s.updateSource(j)
	choice := j.source
	if choice == nil || o.result.Void {
		return false
	}
	if o.result.reached() {
		if !changed {
			s.useSource(j, choice.from)
		}
		return false
	}
	firstFailure := !choice.settled // an extra run in progress has the same source, and will fail, too
	return (firstFailure || j.mayRunExtra()) && s.repeatFromOtherSource(o)
}

// repeatFromOtherSource is a function of its own, so that only the outcomes that it keeps need memory on the heap.
func (s *schedule) repeatFromOtherSource(o outcome) (withheld bool) {
	j, choice := o.job, o.job.source
	other := choice.Other
	if choice.from == other {
		other = netip.Addr{}
	}
	withheld = !choice.settled
	choice.waiting = withheld
	s.runExtra(j, other, func(second Result) {
		choice.settled, choice.waiting = true, false
		if second.OK && j.source == choice { // a refusal may be meant for that source alone
			s.useSource(j, other)
			s.record(outcome{job: j, result: second})
		} else if withheld {
			s.record(o)
		}
	})
	return withheld
}
