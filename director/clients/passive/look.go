package passive

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// lookAtSuspects begins with the servers that got the most connections since their last sign of life.
func (w *Watcher) lookAtSuspects(ctx context.Context, now time.Duration) {
	for len(w.suspects) > 0 && w.looks.count(now, time.Second) < looksPerSecond {
		s := slices.MaxFunc(w.suspects, func(a, b *server) int { return cmp.Compare(a.load.unanswered, b.load.unanswered) })
		w.suspects = slices.DeleteFunc(w.suspects, func(other *server) bool { return other == s })
		s.suspected = false
		if !s.state.fails() && !s.state.looks() {
			w.lookAt(ctx, s, now)
		}
	}
}

// lookAt tries a server as far as its budget allows. Most suspicions are only long connections, so the last SYNs are kept for
// a server that has stalled or stopped answering pings.
func (w *Watcher) lookAt(ctx context.Context, s *server, now time.Duration) {
	look := func(ctx context.Context, e event, probe func(probes, context.Context) answer, apply func(answer, time.Duration)) {
		w.move(s, e, now)
		w.looks.add(now)
		s.lookBegan = now
		w.start(ctx, s, probe, apply)
	}
	left, stalled, mute := s.looksLeft(now), s.load.stalled(), s.state == stateMute
	if left > 1 && s.load.pilesUp() { // it may have died before its first clients came
		stalled = true
	}
	canSpare := left > keptAttempts && len(s.attempts) < mostAttempts
	overdue := s.overdue && left > 1
	if !s.overdue {
		w.noteLingering(s, now)
	}
	s.overdue = false
	s.load.settle()
	if now > s.nextPing+ownWindow { // old pings say nothing about the network
		s.repeated = 0
	}
	switch {
	case left <= 0:
		if mute {
			w.move(s, onNoFinding, now)
		}
	case s.state == stateUnproven:
		if now >= s.nextTry {
			s.nextTry = now + trustPause
			s.attempts.add(now)
			look(ctx, onSYN, probes.single, func(a answer, now time.Duration) { w.applyGreeting(s, a, now) })
		}
	case stalled || mute || overdue || canSpare:
		s.attempts.add(now)
		wasBrisk := s.load.brisk()
		s.load.forget()
		var attempt context.Context
		attempt, s.stopCopies = context.WithCancel(ctx)
		look(attempt, onSYN, probes.confirm, func(a answer, now time.Duration) {
			if s.state == stateSilent {
				w.move(s, onCopiesEnded, now)
				w.applyFollowUp(ctx, s, a, now)
				return
			}
			if a.OK {
				s.noteFalseAlarm(stalled, mute, now)
			}
			if a.OK && overdue { // its connections may just be long
				s.overdueAt = now + trustPause
			}
			w.applyConfirmation(s, a, wasBrisk, now)
		})
	case now >= s.nextPing:
		look(ctx, onPing, probes.ping, func(a answer, now time.Duration) { w.applyPing(s, a, now) })
	}
}

func (w *Watcher) applyGreeting(s *server, a answer, now time.Duration) {
	s.noteRoundTrip(a)
	if a.OK {
		w.move(s, onAccepted, now)
	} else {
		w.move(s, onNoFinding, now)
	}
}

func (s *server) noteRoundTrip(a answer) {
	if a.OK && !a.late {
		s.roundTrip = min(cmp.Or(s.roundTrip, a.Duration), a.Duration)
	}
}

// noteFalseAlarm makes it less likely that a kept SYN goes to this server again while it is healthy.
func (s *server) noteFalseAlarm(stalled, mute bool, now time.Duration) {
	s.needless.add(now)
	if stalled {
		s.load.adapt(1)
	}
	if mute {
		s.noPings = true
	}
}

func (w *Watcher) applyConfirmation(s *server, a answer, wasBrisk bool, now time.Duration) {
	s.noteRoundTrip(a)
	if a.Void { // a firewall has banned the director, and counts a rejected SYN twice
		s.attempts.add(now)
	}
	onlyUs := a.echoed && s.load.unanswered < stalledFrom // as behind a limit that drops what is over it
	lost := a.echoed && a.missed                          // the answers to the SYN may have been lost, too
	silent := a.NoAnswer && !onlyUs
	switch {
	case silent && lost:
		w.move(s, onLoss, now)
		s.doubt = &doubt{reason: a.Reason, wasBrisk: wasBrisk}
	case silent:
		w.beginFailure(s, onSilence, Failure{Reason: a.Reason}, now)
	case a.Refused:
		w.beginFailure(s, onRefusal, Failure{Refused: true, Reason: a.Reason}, now)
	default:
		w.move(s, onNoFinding, now)
	}
}

func (w *Watcher) beginFailure(s *server, e event, f Failure, now time.Duration) {
	w.move(s, e, now)
	f.Since = time.Now()
	s.failure = &f
	w.recallEarlier(s, now) // first, so that both changes are published together
	w.setFailure(s, &f)
	s.nextTry = now + s.followUpPause(0)
	if s.rare {
		s.attempts = nil
	}
}

func (w *Watcher) applyPing(s *server, a answer, now time.Duration) {
	switch {
	case a.OK:
		s.noPings = false
		s.repeated <<= 1
		if a.missed {
			s.repeated |= 1
		}
		s.nextPing = now + pingPause
	case a.Void || s.noPings:
		s.nextPing = now + trustPause
	case s.reals != nil:
		w.move(s, onNoEcho, now)
		w.suspect(s)
		return
	}
	w.move(s, onNoFinding, now)
}
