package passive

import (
	"context"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

const (
	// A failed server can't wait for checks that are further apart than rareInterval, so its follow-ups need no budget.
	rareInterval = 5 * time.Minute

	sameCause = time.Second     // failures that begin within this time probably have one cause
	returnLag = 2 * time.Second // when one of those servers is back, the others get this time to follow
)

func (w *Watcher) beginFailure(s *server, e event, f Failure, now time.Duration) {
	w.move(s, e, now)
	f.Since = time.Now()
	s.failure = &f
	w.retryEarlierFailures(s, now) // this comes first, so that both changes are published together
	w.setFailure(s, &f)
	s.nextTry = now + s.followUpPause(0)
	if s.rareChecks {
		s.attempts = nil
	}
}

// followUpPause returns the time until the next SYN to a server whose failure has this age.
func (s *server) followUpPause(age time.Duration) time.Duration {
	if s.rareChecks {
		return max(500*time.Millisecond, age/4)
	}
	return max(restartTime, 3*age)
}

// reviewFailures runs in each round. It ends the failures of the servers that pass their checks, and follows up the others.
func (w *Watcher) reviewFailures(ctx context.Context, now time.Duration) {
	for _, s := range slices.Clone(w.failed) {
		if _, passed := w.passedCheck(s, s.failure.Since); passed {
			s.nextTry = now
			if s.checked {
				w.endFailure(s, onAccepted, now)
			} else { // the server may have stopped accepting only the director's SYNs
				w.endFailure(s, onOtherCheck, now)
			}
			continue
		}
		if s.failure.Outdated && w.stillFails(s, now) {
			w.renewFailure(s)
		}
		w.checkForStickySessions(ctx, s, now)
		if s.state == stateFailed && now >= s.nextTry {
			w.followUp(ctx, s, now)
		}
	}
}

// followUp sends a failed server a single SYN, if the rate of follow-ups and the server's budget allow that.
func (w *Watcher) followUp(ctx context.Context, s *server, now time.Duration) {
	needsARP := !w.mayBeRestarting(s, now) // a restarting server has just answered
	if needsARP && w.followUps.count(now, time.Second) >= followUpsPerSecond {
		return
	}
	budget := s.budget(now)
	scarce := !s.rareChecks && budget <= 1 // the last attempt is kept for the next failure, unless the server is probably back
	if scarce && (budget <= 0 || !w.isProbablyBack(s, now)) {
		s.nextTry = now + 250*time.Millisecond // isProbablyBack is slow if many servers have failed
		return
	}
	w.followUps.add(now)
	if !s.rareChecks {
		s.attempts.add(now)
	}
	failure, wasOutdated := s.failure, s.failure.Outdated
	s.nextTry = now + s.followUpPause(w.began.Add(now).Sub(failure.Since))
	if scarce && s.down { // a SYN would leave no budget for the check that brings the server up
		w.recheck(ctx, s)
		return
	}
	w.start(ctx, s, probes.single, func(a answer, now time.Duration) {
		if s.failure == failure {
			s.noteRoundTrip(a)
			w.applyFollowUp(ctx, s, a, wasOutdated, now)
		}
	})
}

// applyFollowUp handles the answer of a failed server. wasOutdated says whether the failure was outdated when the SYN left.
func (w *Watcher) applyFollowUp(ctx context.Context, s *server, a answer, wasOutdated bool, now time.Duration) {
	if a.OK {
		w.endFailure(s, onAccepted, now)
		if s.down && s.budget(now) > 0 {
			s.attempts.add(now)
			w.recheck(ctx, s)
		}
		return
	}
	if a.Void { // a firewall may have banned the director
		s.nextTry = max(s.nextTry, now+budgetWindow)
		return
	}
	if wasOutdated {
		w.renewFailure(s)
	}
	if a.Refused && s.failure.Kind == Silent {
		w.setFailure(s, &Failure{Kind: Refusing, Reason: a.Reason, Since: s.failure.Since})
		if now >= s.nextTry { // the refusal answers a retransmission of the first SYN
			s.nextTry = now + s.followUpPause(0)
		}
	}
}

// endFailure records that a server is back. It outdates the failures of the servers that failed together with it,
// so that this server doesn't get all their clients.
func (w *Watcher) endFailure(s *server, e event, now time.Duration) {
	w.move(s, e, now)
	if s.roundTrip == 0 && s.failure.Kind == Silent { // the server may have been far away, and not silent
		latest, _ := w.passedCheck(s, time.Time{})
		s.roundTrip = min(latest.Duration, singleTimeout)
	}
	for _, o := range w.failed {
		if o == s || !o.mayBeBackWith(s) {
			continue
		}
		o.outdate(now)
		if w.mayBeRestarting(o, now) {
			o.nextTry = min(o.nextTry, now+returnLag)
		} else {
			o.nextTry = now + returnLag
		}
	}
	w.setFailure(s, nil)
}

func (s *server) outdate(now time.Duration) {
	s.failure.Outdated = true
	s.outdatedAt = now
	s.conns.reset()
}

// mayBeBackWith reports whether the return of another server outdates the failure of this one.
func (s *server) mayBeBackWith(other *server) bool {
	if s.down || s.failure.Outdated {
		return false
	}
	sameKind := s.failure.Kind == other.failure.Kind
	sameTime := s.failure.Since.Sub(other.failure.Since).Abs() <= sameCause
	return sameKind && sameTime && s.sharesService(other)
}

// stillFails reports whether retransmissions or a health check have failed since the server's failure was outdated.
// If the server has refused connections and has no budget, its clients count, too.
func (w *Watcher) stillFails(s *server, now time.Duration) bool {
	if s.state == stateSilent {
		return now >= s.outdatedAt+returnLag
	}
	clientsDecide := s.failure.Kind == Refusing && s.budget(now) <= 0
	clientsFail := s.conns.suspicious && s.conns.failing()
	if clientsDecide && clientsFail {
		return true
	}
	return slices.ContainsFunc(s.reals, func(r real) bool {
		status, _ := w.checks.Status(r.id)
		return status.LastFailure != nil && status.LastFailure.Start.After(w.began.Add(s.outdatedAt))
	})
}

func (w *Watcher) renewFailure(s *server) {
	s.failure.Outdated = false
	s.failure.Readmitted = false
	w.publish()
}

// isProbablyBack reports whether there is a reason to expect that a failed server accepts connections again.
func (w *Watcher) isProbablyBack(s *server, now time.Duration) bool {
	return s.failure.Outdated || w.mayBeRestarting(s, now) || slices.ContainsFunc(w.failed, s.failedBefore)
}

// failedBefore reports whether another server of one of its virtual services has failed well after this one,
// as in a rolling restart.
func (s *server) failedBefore(other *server) bool {
	return other.failure.Since.Sub(s.failure.Since) > sameCause && other.sharesService(s)
}

func (w *Watcher) recheck(ctx context.Context, s *server) {
	for _, r := range s.reals {
		w.prober.Recheck(ctx, r.id)
	}
}

// passedCheck returns the latest result of one of the server's real servers that has passed all its checks since a time.
func (w *Watcher) passedCheck(s *server, since time.Time) (_ checker.Result, ok bool) {
	notPassed := func(c checker.Status) bool { return !c.Last.OK || c.Last.Start.Before(since) }
	for _, r := range s.reals {
		status, _ := w.checks.Status(r.id)
		if !notPassed(status) && !slices.ContainsFunc(status.Checks, notPassed) {
			return status.Last, true
		}
	}
	return checker.Result{}, false
}
