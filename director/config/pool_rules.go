package config

import (
	"fmt"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/round/pool"
)

// Defaults of fail_open and damping if they are used, and limits.
const (
	defaultPercent    = 50
	defaultFailWithin = 30 * time.Second
	defaultHold       = 10 * time.Minute
	defaultFalls      = 5
	defaultFallWithin = 10 * time.Minute
	defaultCalm       = 10 * time.Minute

	maxTier      = 9
	maxFalls     = 100
	minSlowStart = time.Second
	maxSlowStart = time.Hour
)

// unweightedSchedulers are the kernel's schedulers that do not distribute
// connections in proportion to the weights: rr, lc and dh only distinguish zero
// from nonzero, fo and ovf fill the real server with the highest weight first,
// and the 256 buckets of sh allow only coarse shares.
var unweightedSchedulers = []string{"rr", "lc", "dh", "sh", "fo", "ovf"}

// poolReader reads how the real servers of one virtual service share the
// connections.
type poolReader struct {
	*diagnostics
	raw     *rawVirtual
	virtual *Virtual     // with its real servers
	check   checker.Type // of the real servers; "": invalid
	shared  []check      // the checks of the virtual service
}

func (b *poolReader) read() pool.Policy {
	b.checkPercent()
	b.checkTiers()
	b.checkBuckets()
	return pool.Policy{
		MinUp:     b.minUp(),
		SlowStart: b.slowStart(),
		FailOpen:  b.failOpen(),
		Damping:   b.damping(),
	}
}

// checkSpeeds returns the check of the virtual service that runs most often, and
// the one that takes longest to detect a failure.
func (b *poolReader) checkSpeeds() (fastest, slowest checker.Spec) {
	reals := slices.Clip(b.virtual.Reals)
	if b.virtual.Discover != nil { // its real servers have the checks of the virtual service
		for _, c := range b.shared {
			reals = append(reals, Real{Check: new(c.spec)})
		}
	}
	for _, r := range reals {
		r.AnyCheck(func(s checker.Spec) bool {
			if s.Interval > 0 && (fastest.Interval == 0 || s.Interval < fastest.Interval) {
				fastest = s
			}
			if s.Interval+s.Timeout > slowest.Interval+slowest.Timeout {
				slowest = s
			}
			return false
		})
	}
	return fastest, slowest
}

// FineWeights reports whether real servers can get a fraction of their weight,
// because of a slow start or a check that sets weights, and the scheduler honors fractions.
func (v Virtual) FineWeights() bool {
	requested := slices.ContainsFunc(v.Reals, func(r Real) bool { return r.AnyCheck(checker.Spec.RequestsWeight) })
	return (v.Pool.SlowStart > 0 || requested) && !slices.Contains(unweightedSchedulers, v.Service.Scheduler)
}

// checkPercent requires that either all real servers have weights in percent or
// none has.
func (b *poolReader) checkPercent() {
	percent := func(r rawReal) bool { return r.Weight != nil && r.Weight.percent }
	with := slices.IndexFunc(b.raw.Reals, percent)
	if with < 0 || b.anyInvalid("weight") {
		return
	}
	first, sum := &b.raw.Reals[with], 0
	for i := range b.raw.Reals {
		raw := &b.raw.Reals[i]
		if !percent(*raw) {
			b.keyErrorf(raw, "weight", "the weight in %s is a percentage, so all weights of this virtual service must be; write it like \"30%%\"", b.at(first.lineOf("weight")))
			return
		}
		sum += raw.Weight.n
	}
	switch {
	case b.virtual.Discover != nil:
		b.keyErrorf(first, "weight", "[virtual.discover] supplies weights as plain numbers, so the configured weights can't be "+
			"percentages; write a number")
	case sum > 100:
		b.keyErrorf(first, "weight", "the weights of this virtual service add up to %d%%; the maximum is 100%%", sum)
	case slices.Contains(unweightedSchedulers, b.virtual.Service.Scheduler) && !b.isInvalid(b.raw, "scheduler"):
		b.keyErrorf(first, "weight", "scheduler = %q doesn't distribute connections by weight; write scheduler = \"wlc\" or \"wrr\", "+
			"or a weight that is not a percentage", b.virtual.Service.Scheduler)
	}
}

// checkTiers requires a first tier. It also reports backup tiers without a
// health check, because they would never be used.
func (b *poolReader) checkTiers() {
	backup := slices.IndexFunc(b.raw.Reals, func(r rawReal) bool { return valueOr(r.Tier, 1) > 1 })
	if backup < 0 || b.anyInvalid("tier") {
		return
	}
	if b.virtual.Discover == nil && !slices.ContainsFunc(b.raw.Reals, func(r rawReal) bool { return valueOr(r.Tier, 1) == 1 }) {
		b.keyErrorf(&b.raw.Reals[backup], "tier", "no real server of this virtual service has tier 1; write 1 for those that serve first")
	}
	if b.check == checker.Off {
		b.keyErrorf(&b.raw.Reals[backup], "tier", "with check type \"off\" the director doesn't know whether the tiers before this one are up; leave tier out or use another type")
	}
}

// checkBuckets warns if the scheduler's hash table is too small for the real servers.
func (b *poolReader) checkBuckets() {
	scheduler := b.virtual.Service.Scheduler
	if n, buckets := len(b.virtual.Reals), pool.Buckets(scheduler); buckets > 0 && n > buckets {
		b.warnf(b.raw.lineOf("scheduler"), "scheduler: %q has %d buckets, so %d of the %d real servers get no clients; %s",
			scheduler, buckets, n-buckets, n, `use fewer real servers, or a different scheduler ("mh" has 4093)`)
	}
}

// anyInvalid reports whether a key of any real server has a problem.
func (b *poolReader) anyInvalid(key string) bool {
	return slices.ContainsFunc(b.raw.Reals, func(r rawReal) bool { return b.isInvalid(r, key) })
}

func (b *poolReader) minUp() int {
	n := max(b.number(b.raw, "min_up", b.raw.MinUp, 1, 0, 65535), 1) // 0 means 1
	if n <= 1 || b.isInvalid(b.raw, "min_up") || b.isInvalid(b.raw, "real") {
		return n
	}
	found := b.virtual.Discover != nil // more real servers, perhaps of other tiers
	tiered := slices.ContainsFunc(b.virtual.Reals, func(r Real) bool { return r.Tier > 1 })
	switch {
	case n > len(b.raw.Reals) && !found:
		b.keyErrorf(b.raw, "min_up", "%d is more than the number of real servers (%d); write a smaller number", n, len(b.raw.Reals))
	case b.check == checker.Off:
		b.keyErrorf(b.raw, "min_up", "with check type \"off\" the director doesn't know how many real servers are up; leave it out")
	case !b.raw.has("fallback") && !tiered && !found:
		b.keyErrorf(b.raw, "min_up", "has no effect without a fallback or a second tier; add fallback = { address = \"…\" } or tier = 2 in a [[virtual.real]]")
	}
	return n
}

func (b *poolReader) slowStart() time.Duration {
	d := b.raw.SlowStart
	switch scheduler := b.virtual.Service.Scheduler; {
	case d == 0:
	case d < minSlowStart || d > maxSlowStart:
		b.keyErrorf(b.raw, "slow_start", "%q is out of range; write \"0s\" for none, or \"1s\" to \"1h\"", d)
	case !b.check.Checked():
		b.keyErrorf(b.raw, "slow_start", "with check type %q no real server ever changes from down to up; leave it out", b.check)
	case b.isInvalid(b.raw, "scheduler"):
	case slices.Contains(unweightedSchedulers, scheduler):
		b.keyErrorf(b.raw, "slow_start", "scheduler = %q doesn't distribute connections by weight; write scheduler = \"wlc\" or \"wrr\", or leave it out", scheduler)
	case scheduler == "mh":
		b.keyErrorf(b.raw, "slow_start", "with scheduler = \"mh\" every change of the weight would move clients to other real servers; leave it out")
	}
	return d
}

func (b *poolReader) failOpen() pool.FailOpen {
	raw := b.raw.FailOpen
	if raw == nil {
		return pool.FailOpen{}
	}
	f := pool.FailOpen{
		Percent: b.number(raw, "percent", raw.Percent, defaultPercent, 1, 99),
		Within:  valueOr(raw.Within, defaultFailWithin),
		Hold:    valueOr(raw.Hold, defaultHold),
	}
	// Real servers that fail together are not detected together: each check runs at
	// its own time within the interval, and may need its whole timeout.
	_, slowest := b.checkSpeeds()
	spread := slowest.Interval + slowest.Timeout
	switch {
	case !b.check.Checked():
		b.keyErrorf(b.raw, "fail_open", "with check type %q no real server ever fails; leave it out", b.check)
	case !b.isInvalid(raw, "within") && f.Within < spread:
		b.keyErrorf(raw, "within", "%q is too short: with a check every %s and a timeout of %s it can take %q to detect that all real "+
			"servers have failed; write at least that time",
			f.Within, slowest.Interval, slowest.Timeout, spread)
	case !b.isInvalid(raw, "hold") && !b.isInvalid(raw, "within") && f.Hold < f.Within:
		b.keyErrorf(raw, "hold", "%q is shorter than within = %q, so fail_open would start again at once; "+
			"make hold at least as long as within", f.Hold, f.Within)
	}
	return f
}

func (b *poolReader) damping() pool.Damping {
	raw := b.raw.Damping
	if raw == nil {
		return pool.Damping{}
	}
	d := pool.Damping{
		MaxFailures: b.number(raw, "falls", raw.Falls, defaultFalls, 1, maxFalls),
		Within:      valueOr(raw.Within, defaultFallWithin),
		StableTime:  valueOr(raw.Calm, defaultCalm),
	}
	fastest, _ := b.checkSpeeds()
	interval := fastest.Interval
	switch {
	case !b.check.Checked():
		b.keyErrorf(b.raw, "damping", "with check type %q no real server ever goes down; leave it out", b.check)
	case !b.isInvalid(raw, "within") && d.Within < interval*time.Duration(d.MaxFailures):
		b.keyErrorf(raw, "within", "%q is too short: a real server can't go down more than %d times in it with a check every %s; write %q or more",
			d.Within, d.MaxFailures, interval, interval*time.Duration(d.MaxFailures))
	case !b.isInvalid(raw, "calm") && d.StableTime < interval:
		b.keyErrorf(raw, "calm", "%q is shorter than the check interval of %s, so it would have no effect; "+
			"write at least the interval", d.StableTime, interval)
	}
	return d
}

// poolSettings returns the pool's rules in words, or "none".
func poolSettings(v Virtual) []setting {
	p, slow, open, damping := v.Pool, "none", "none", "none"
	if p.SlowStart > 0 {
		slow = p.SlowStart.String()
	}
	if f := p.FailOpen; f != (pool.FailOpen{}) {
		open = fmt.Sprintf("%d%% within %s, hold %s", f.Percent, f.Within, f.Hold)
	}
	if d := p.Damping; d != (pool.Damping{}) {
		damping = fmt.Sprintf("%d falls within %s, calm %s", d.MaxFailures, d.Within, d.StableTime)
	}
	return []setting{
		{"min_up", fmt.Sprint(p.MinUp)},
		{"slow_start", slow},
		{"fail_open", open},
		{"damping", damping},
	}
}
