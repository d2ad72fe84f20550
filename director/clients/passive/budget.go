package passive

import (
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// Active and passive health checks together stay within the rate limit of `ufw limit`, so that no firewall bans the director.
// An attempt is one test connection: a SYN with all its retransmissions.
const (
	limitConnections = 5
	limitWindow      = 30 * time.Second
	budgetWindow     = limitWindow + time.Second // the second allows for the server's clock

	maxAttempts          = 4  // in one window
	maxAttemptsUnlimited = 40 // in one window, if the active checks alone exceed the limit
	reservedAttempts     = 2  // one confirms a failure, and one detects its end
)

// runsPerWindow returns how often an active check can run in limitWindow.
func runsPerWindow(interval time.Duration) int {
	return int(limitWindow/max(checker.Period(interval), time.Millisecond)) + 1
}

// attemptsPerWindow returns how many attempts fit into a window in which the active checks connect checkRuns times.
// An interval above 6 s and up to 7.5 s leaves none.
func attemptsPerWindow(checkRuns int) int {
	if checkRuns > limitConnections { // the server has no such limit, or fails its checks anyway
		return maxAttemptsUnlimited
	}
	return min(limitConnections-checkRuns, maxAttempts)
}

// budget returns how many attempts the server may get now.
func (s *server) budget(now time.Duration) int {
	return attemptsPerWindow(s.checkRuns) - s.attempts.count(now, budgetWindow)
}

// probeBudget is the budget of a server that may be healthy. A server with frequent checks may still have a looser
// rate limit, so it gets only maxAttempts false alarms.
func (s *server) probeBudget(now time.Duration) int {
	return min(s.budget(now), maxAttempts-s.falseAlarms.count(now, budgetWindow))
}

// hasSpareAttempt reports whether the server may get an attempt on a weak suspicion.
func (s *server) hasSpareAttempt(now time.Duration) bool {
	return s.probeBudget(now) > reservedAttempts && s.attempts.count(now, budgetWindow) < maxAttempts
}

// history holds the times at which something was sent, counted from Watcher.began.
type history []time.Duration

// count returns the number of times in the window before now, and deletes the older ones.
func (h *history) count(now, window time.Duration) int {
	*h = slices.DeleteFunc(*h, func(at time.Duration) bool { return at <= now-window })
	return len(*h)
}

func (h *history) add(now time.Duration) { *h = append(*h, now) }
