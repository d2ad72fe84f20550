package passive

import (
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// The limit that the checks and the watch keep together is that of `ufw limit`.
const (
	limitConnections = 5
	limitWindow      = 30 * time.Second

	mostAttempts = 4                         // of the watch in one window
	freeAttempts = 40                        // the same, if the checks alone exceed the limit; see looksLeft
	keptAttempts = 2                         // one to confirm a failure, and one to find its end
	ownWindow    = limitWindow + time.Second // the server's clock isn't ours
)

// runsPerWindow returns how often a check can run in the window of the limit.
func runsPerWindow(interval time.Duration) int {
	return int(limitWindow/max(checker.Period(interval), time.Millisecond)) + 1
}

// attemptsBeside returns how many attempts to connect a server may get in a window that has so many checks.
func attemptsBeside(checks int) int {
	if checks > limitConnections { // the server has no such limit, or fails its checks anyway
		return freeAttempts
	}
	return min(limitConnections-checks, mostAttempts)
}

// history has the times at which something was sent, counted from Watcher.began.
type history []time.Duration

// count returns the number of times in the window before now, and forgets the others.
func (h *history) count(now, window time.Duration) int {
	*h = slices.DeleteFunc(*h, func(at time.Duration) bool { return at <= now-window })
	return len(*h)
}

func (h *history) add(now time.Duration) { *h = append(*h, now) }
