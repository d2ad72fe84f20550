package lab

import (
	"maps"
	"net/netip"
	"sync"
	"time"
)

// streakGap is the longest pause between two connections of a Streak.
const streakGap = 2500 * time.Millisecond

// Streak is a series of TCP connections to one address whose handshakes all succeeded, or all failed.
// It has those of Dial, Get and Load from all hosts, and not those of programs.
type Streak struct {
	Failed      bool
	First, Last time.Time // when the first handshake ended, and when the last one began
	LastSuccess time.Time // also before this streak; zero: never
}

// activity is what a test has done in a network.
type activity struct {
	mu       sync.Mutex
	streaks  map[netip.AddrPort]Streak
	touched  time.Time
	impaired map[*port]bool
}

// Net returns the network of the host.
func (h *Host) Net() *Net { return h.net }

// Streaks returns the latest streak of each address.
func (n *Net) Streaks() map[netip.AddrPort]Streak {
	n.activity.mu.Lock()
	defer n.activity.mu.Unlock()
	return maps.Clone(n.activity.streaks)
}

// Undisturbed returns for how long no connection has failed, no cable had loss or delay, and the test has
// run nothing on a host, sent no signal, closed no web server, and changed no cable, address or sysctl.
func (n *Net) Undisturbed() time.Duration {
	n.activity.mu.Lock()
	defer n.activity.mu.Unlock()
	if len(n.activity.impaired) > 0 {
		return 0
	}
	return time.Since(n.activity.touched)
}

func newActivity() *activity {
	return &activity{streaks: map[netip.AddrPort]Streak{}, impaired: map[*port]bool{}, touched: time.Now()}
}

func (a *activity) touch() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.touched = time.Now()
}

func (a *activity) recordFault(p *port) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.touched = time.Now()
	delete(a.impaired, p)
	if p.fault != (fault{}) {
		a.impaired[p] = true
	}
}

func (a *activity) recordHandshake(to netip.AddrPort, began time.Time, failed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.streaks[to]
	if s.Failed != failed || began.Sub(s.Last) > streakGap {
		s.Failed = failed
		s.First = time.Now() // a slow connection may have begun during the previous streak
	}
	if began.After(s.Last) {
		s.Last = began
	}
	if failed {
		a.touched = time.Now()
	} else {
		s.LastSuccess = began
	}
	a.streaks[to] = s
}
