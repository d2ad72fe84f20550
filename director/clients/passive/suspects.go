package passive

import (
	"cmp"
	"context"
	"slices"
	"time"
)

func (w *Watcher) suspect(s *server) {
	if !s.suspected {
		s.suspected = true
		w.suspects = append(w.suspects, s)
	}
}

// probeSuspects probes as many suspects as probesPerSecond allows, beginning with the most unanswered connections.
func (w *Watcher) probeSuspects(ctx context.Context, now time.Duration) {
	byUnanswered := func(a, b *server) int { return cmp.Compare(a.conns.unanswered, b.conns.unanswered) }
	for len(w.suspects) > 0 && w.probes.count(now, time.Second) < probesPerSecond {
		s := slices.MaxFunc(w.suspects, byUnanswered)
		w.suspects = without(w.suspects, s)
		s.suspected = false
		if !s.state.fails() && !s.state.probing() {
			w.probe(ctx, s, now)
		}
	}
}

// symptoms are the signs of a failure that are strong enough for a reserved attempt. Most suspicions have none,
// because they are only long connections.
type symptoms struct {
	stalled    bool // the server's connections have stopped ending
	overdue    bool // one connection has been open for overdueAfter
	pingFailed bool // the machine has stopped answering pings
}

func (s symptoms) any() bool { return s != symptoms{} }

// symptoms returns those that count with the server's budget. The less certain ones never get the last attempt.
func (s *server) symptoms(now time.Duration) symptoms {
	found := symptoms{stalled: s.conns.stalled(), pingFailed: s.state == statePingFailed}
	if s.probeBudget(now) > 1 {
		found.stalled = found.stalled || s.conns.pilesUp() // the server may have died before its first client came
		found.overdue = s.overdue
	}
	return found
}

// probe sends a suspect a SYN if its symptoms and its budget allow that, and otherwise pings it.
func (w *Watcher) probe(ctx context.Context, s *server, now time.Duration) {
	found := s.symptoms(now)
	if !s.overdue {
		w.startOverdueTimer(s, now)
	}
	s.overdue = false
	s.conns.acceptOpen()
	if now > s.nextPing+budgetWindow { // old pings say nothing about the network
		s.pingRetries = 0
	}

	switch {
	case s.probeBudget(now) <= 0: // a ping is useless, because no SYN could follow it
		if found.pingFailed {
			w.move(s, onNoFinding, now)
		}
	case s.state == stateUnverified:
		w.verify(ctx, s, now)
	case found.any() || s.hasSpareAttempt(now):
		w.confirm(ctx, s, found, now)
	case now >= s.nextPing:
		w.ping(ctx, s, now)
	}
}

func (w *Watcher) beginProbe(s *server, e event, now time.Duration) {
	w.move(s, e, now)
	w.probes.add(now)
	s.probeBegan = now
}

// verify sends a single SYN, to find out whether the server accepts the director's connections at all.
func (w *Watcher) verify(ctx context.Context, s *server, now time.Duration) {
	if now < s.nextTry {
		return
	}
	s.nextTry = now + backoff
	s.attempts.add(now)
	w.beginProbe(s, onSYN, now)
	w.start(ctx, s, probes.single, func(a answer, now time.Duration) {
		s.noteRoundTrip(a)
		if a.OK {
			w.move(s, onAccepted, now)
		} else {
			w.move(s, onNoFinding, now)
		}
	})
}

// confirm opens the test connection that decides whether the server has failed.
func (w *Watcher) confirm(ctx context.Context, s *server, found symptoms, now time.Duration) {
	shortLived := s.conns.shortLived()
	s.conns.reset()
	s.attempts.add(now)
	var attempt context.Context
	attempt, s.stopRetransmitting = context.WithCancel(ctx)
	w.beginProbe(s, onSYN, now)
	w.start(attempt, s, probes.confirm, func(a answer, now time.Duration) {
		switch {
		case s.state == stateSilent: // this is the second answer; the first one has failed the server
			w.move(s, onRetransmissionsEnded, now)
			w.applyFollowUp(ctx, s, a, false, now)
		case a.OK:
			s.noteRoundTrip(a)
			s.noteFalseAlarm(found, now)
			w.move(s, onNoFinding, now)
		default:
			w.applyFailedSYN(s, a, shortLived, now)
		}
	})
}

func (s *server) noteRoundTrip(a answer) {
	if a.OK && !a.late {
		s.roundTrip = min(cmp.Or(s.roundTrip, a.Duration), a.Duration)
	}
}

// noteFalseAlarm makes it less likely that the same symptoms cost this healthy server another reserved attempt.
func (s *server) noteFalseAlarm(found symptoms, now time.Duration) {
	s.falseAlarms.add(now)
	if found.stalled {
		s.conns.adjustUsual(1)
	}
	if found.overdue { // the server may just have long connections
		s.overdueAt = now + backoff
	}
	if found.pingFailed {
		s.ignoresPings = true
	}
}

// applyFailedSYN fails the server, unless a firewall or packet loss explains why it hasn't accepted the SYN.
func (w *Watcher) applyFailedSYN(s *server, a answer, shortLived bool, now time.Duration) {
	if a.Void { // a firewall has banned the director, and counts a rejected SYN twice
		s.attempts.add(now)
	}
	onlyDirectorDropped := a.pingAnswered && s.conns.unanswered < stalledFrom // as by a rate limit
	packetLoss := a.pingAnswered && a.pingLost
	switch {
	case a.Refused:
		w.beginFailure(s, onRefusal, Failure{Kind: Refusing, Reason: a.Reason}, now)
	case !a.NoAnswer || onlyDirectorDropped:
		w.move(s, onNoFinding, now)
	case packetLoss: // the answers to the SYN may have been lost, too
		w.move(s, onLoss, now)
		s.inconclusive = &inconclusive{reason: a.Reason, shortLived: shortLived}
	default:
		w.beginFailure(s, onSilence, Failure{Reason: a.Reason}, now)
	}
}

// ping costs no attempt. If the machine doesn't answer, the server is suspected again, now with a symptom.
func (w *Watcher) ping(ctx context.Context, s *server, now time.Duration) {
	w.beginProbe(s, onPing, now)
	w.start(ctx, s, probes.ping, func(a answer, now time.Duration) {
		switch {
		case a.OK:
			s.notePing(a)
			s.nextPing = now + pingPause
		case a.Void || s.ignoresPings:
			s.nextPing = now + backoff
		case !s.removed():
			w.move(s, onPingFailed, now)
			w.suspect(s)
			return
		}
		w.move(s, onNoFinding, now)
	})
}

func (s *server) notePing(a answer) {
	s.ignoresPings = false
	s.pingRetries <<= 1
	if a.pingLost {
		s.pingRetries |= 1
	}
}
