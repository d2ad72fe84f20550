package passive

import (
	"slices"
	"time"
)

// With lc or wlc, a dead server gets no more clients once one of them hangs, so it never stalls. After lingerTime, that one
// connection is worth a spare SYN. The time is longer than most pages, and ends before the client repeats its own SYN.
const lingerTime = 650 * time.Millisecond

// noteLingering begins to wait for a sign of life from a suspect that got no SYN.
func (w *Watcher) noteLingering(s *server, now time.Duration) {
	if s.load.doubted && !slices.Contains(w.lingering, s) {
		s.overdueAt = max(s.overdueAt, now+lingerTime)
		w.lingering = append(w.lingering, s)
	}
}

// suspectLingering runs in each round.
func (w *Watcher) suspectLingering(now time.Duration) {
	w.lingering = slices.DeleteFunc(w.lingering, func(s *server) bool {
		waits := s.load.doubted && s.reals != nil
		if waits && now >= s.overdueAt {
			s.overdue = true
			w.suspect(s)
			return true
		}
		return !waits
	})
}
