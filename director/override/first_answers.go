package override

import (
	"sync"
	"time"
)

// findTime is how long a director that starts waits for the others to appear, before it relies on its own record.
const findTime = 3 * time.Second

// firstAnswers records with which directors this process has compared its overrides. The stored ones may be out of date:
// an operator can cancel a drain while a director is stopped.
type firstAnswers struct {
	began time.Time

	mu       sync.Mutex
	answered map[string]bool // false: it was asked in vain
}

func (a *firstAnswers) record(director string, answered bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.answered[director] = a.answered[director] || answered
}

// MayCut reports whether this director may cut connections for a request of that time. For one from before its start, all
// other directors must have answered. Otherwise only a holder of the address may, after it has asked those that are alive.
func (r *Replicator) MayCut(requested time.Time, isHolder bool) bool {
	a := &r.first
	if !requested.Before(a.began) {
		return true
	}
	others := r.peers.Peers()
	a.mu.Lock()
	defer a.mu.Unlock()
	allAnswered := len(others) > 0
	for _, p := range others {
		answered, asked := a.answered[p.Name]
		if p.Alive && !asked {
			return false
		}
		allAnswered = allAnswered && answered
	}
	waited := time.Since(a.began) >= findTime
	return allAnswered || isHolder && waited
}
