package passive

import (
	"slices"
	"time"
)

// With lc or wlc, a dead server gets no more clients once one of them hangs, so it never counts as stalled. After
// overdueAfter, that one connection justifies a test connection. The time is longer than most pages take, and ends
// before the client retransmits its own SYN.
const overdueAfter = 650 * time.Millisecond

// startOverdueTimer gives a server with a suspicious connection some time to make progress. A running timer is kept.
func (w *Watcher) startOverdueTimer(s *server, now time.Duration) {
	if s.conns.suspicious && !slices.Contains(w.overdueTimers, s) {
		s.overdueAt = max(s.overdueAt, now+overdueAfter)
		w.overdueTimers = append(w.overdueTimers, s)
	}
}

// suspectOverdue runs in each round. It suspects the servers whose timers have expired without progress.
func (w *Watcher) suspectOverdue(now time.Duration) {
	w.overdueTimers = slices.DeleteFunc(w.overdueTimers, func(s *server) bool {
		if !s.conns.suspicious || s.removed() {
			return true
		}
		if now < s.overdueAt {
			return false
		}
		s.overdue = true
		w.suspect(s)
		return true
	})
}
