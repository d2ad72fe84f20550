package firewall

import (
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
)

const (
	minCacheAge = time.Minute // with only nftables, whose generation shows each change of a rule or policy
	maxCacheAge = 10 * time.Minute
)

// Cache is for a director that inspects its firewall often. An unchanged rule set then takes about a thousandth of
// the time, however large it is. The zero value is ready, and safe for concurrent use.
type Cache struct {
	mu     sync.Mutex
	seen   inputs
	review time.Time // for the changes that inputs doesn't show
	report Report
}

// Inspect is like the function Inspect for a running director, but may return its last result.
func (c *Cache) Inspect(cfg *config.Config) (Report, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := readInputs(cfg)
	start := time.Now()
	if now == c.seen && start.Before(c.review) {
		return c.report, nil
	}
	report, err := Inspect(cfg, true)
	c.seen, c.report = now, report
	c.review = start.Add(now.cacheAge(time.Since(start)))
	if err != nil || slices.ContainsFunc(report.Problems, func(p Problem) bool { return p.Kind == Closed }) {
		c.review = start // a closed port can prevent a failover, so any repair must show at once
	}
	return report, err
}

// cacheAge returns how long a report stays valid that took so long to make.
func (in inputs) cacheAge(took time.Duration) time.Duration {
	age := min(1000*took, maxCacheAge)
	if in.legacy != "" { // a new policy changes no size
		return age
	}
	return max(age, minCacheAge)
}

// Expire makes the next call of Inspect read the firewall.
func (c *Cache) Expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.review = time.Time{}
}
