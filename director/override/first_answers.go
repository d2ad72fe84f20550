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
	answered map[string]bool // by director; false: all comparisons have failed; no entry: none has finished yet
}

func (a *firstAnswers) record(director string, answered bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.answered[director] = a.answered[director] || answered
}

// MayCut reports whether this director may cut connections for an override that was requested at the given time.
// An override from before this director's start needs an answer from all other directors. If an answer is missing, only
// the holder of the address may cut, after it has asked all directors that are alive.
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
