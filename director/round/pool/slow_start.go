package pool

import "time"

// slowStartProgress returns how much of the slow start counts as done, in whole
// steps. The first step counts from the beginning. It returns false if no slow
// start is in progress.
func (p Policy) slowStartProgress(rec record, now time.Time) (time.Duration, bool) {
	if p.SlowStart <= 0 || rec.rising.IsZero() {
		return 0, false
	}
	step := p.step()
	done := max(now.Sub(rec.rising).Truncate(step), 0) + step // below 0: the clock was set back
	return done, done < p.SlowStart
}

// step returns the interval between weight changes in a slow start. It is at
// most two seconds; shorter steps would help little and each one is a write to
// the kernel.
func (p Policy) step() time.Duration {
	return max(min(2*time.Second, p.SlowStart/5), 100*time.Millisecond)
}
