package core

import (
	"math"
	"time"
)

// damping implements route flap damping (RFC 2439): each loss of a group through a
// fault adds a penalty, which halves every flapHalf.
type damping struct {
	penalty float64
	at      time.Duration
	on      bool
}

const (
	flapCost     = 1000
	flapSuppress = 2500
	flapReuse    = 1000
	flapHalf     = 60 * time.Second
)

func (d *damping) value(now time.Duration) float64 {
	return d.penalty * math.Exp2(-float64(now-d.at)/float64(flapHalf))
}

func (d *damping) add(now time.Duration) {
	d.penalty, d.at = d.value(now)+flapCost, now
}

// suppressed reports whether all other directors precede this one in an
// election.
func (d *damping) suppressed(now time.Duration) bool {
	v := d.value(now)
	switch {
	case v > flapSuppress:
		d.on = true
	case v < flapReuse:
		d.on = false
	}
	return d.on
}

// claimBackoff slows down frequent claims: three claims of one group within
// paceWindow double the silence after which a holder counts as dead.
type claimBackoff struct {
	claims [3]time.Duration // the last claims, newest first
	n      int
	double int // how often the time was doubled, at most 3
	at     time.Duration
}

const (
	paceWindow = 30 * time.Second
	paceDecay  = 60 * time.Second
)

func (p *claimBackoff) claim(c *Core, g *group) {
	now := c.now
	p.claims[2], p.claims[1], p.claims[0] = p.claims[1], p.claims[0], now
	if p.n++; p.n < 3 || now-p.claims[2] > paceWindow {
		return
	}
	p.n = 0
	p.double, p.at = min(int(math.Log2(float64(p.factor(now))))+1, 3), now
	c.note(g.name, Reason{Code: SlowedDown, N: 1 << p.double})
}

func (p *claimBackoff) factor(now time.Duration) time.Duration {
	return 1 << max(p.double-int((now-p.at)/paceDecay), 0)
}
