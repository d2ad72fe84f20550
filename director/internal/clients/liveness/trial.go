package liveness

import "time"

// If a server may have restarted and the budget has no SYN, its clients try it instead. With direct routing, a refused
// connection stays open, like one that waits for a slow page. So the server is suspended again while its first connection is
// open, and returns when that ends. A dead server then fails only that one client.

// trialTime is how long the end of those connections counts. Later ones may be old connections of a dead server.
const trialTime = 2 * restartTime

// beginTrial readmits a server, once for each failure.
func (w *Watcher) beginTrial(s *server, now time.Duration) {
	if s.down || s.failure.Readmitted || s.trialBegan > 0 {
		return
	}
	s.trialBegan = now
	s.readmit(now)
	w.publish()
}

// awaitsFirstClient reports whether a server has got connections in its trial, and none has ended. In the second half, they
// would have too little time to end.
func (s *server) awaitsFirstClient(now time.Duration) bool {
	justBegun := s.trialBegan > 0 && now < s.trialBegan+trialTime/2
	return justBegun && s.load.ended == 0 && s.load.active > s.load.settled
}

// continueTrial readmits a server whose pages were only slow. It keeps the counts, so that more connections may be open now.
func (w *Watcher) continueTrial(s *server, now time.Duration) {
	suspendedInTrial := s.trialBegan > 0 && now < s.trialBegan+trialTime && !s.failure.Readmitted
	if !suspendedInTrial || s.down || !s.load.served() || w.failsStill(s, now) {
		return
	}
	s.failure.Outdated = true
	s.failure.Readmitted = true
	w.publish()
}

// noteNextRestart records a new failure if a readmitted server has served clients, and now refuses them. Only nat shows that.
func (s *server) noteNextRestart(now time.Duration) {
	longEnough := now-s.outdatedAt > 2*samplePause // refused connections look served until a reset is seen
	hasServed := s.failure.Readmitted && longEnough && s.load.brisk()
	if hasServed && s.load.refused {
		s.failure.Since = time.Now()
		s.trialBegan = 0
		s.nextTry = now + restartTime
	}
}
