package pool

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
)

// The number of buckets in the kernel's hash tables, with its default build options.
const (
	shBuckets = 256
	mhBuckets = 4093
	mhBits    = 6 // mh reduces weights to this many bits
)

// Buckets returns the size of a scheduler's hash table, or 0 if it has none of a
// fixed size. More real servers than that can't all get clients.
func Buckets(scheduler string) int {
	switch scheduler {
	case "sh", "dh":
		return shBuckets
	case "mh":
		return mhBuckets
	}
	return 0
}

// fitToBuckets returns the weights with which the scheduler divides its hash table
// in the proportions of wanted, or nil if wanted itself does.
//
// sh and mh go through the real servers again and again, and give each as many
// buckets as its weight, until none is left (ip_vs_sh.c, ip_vs_mh.c). The last pass is
// incomplete, so the shares are right only if the weights are small. dh ignores them.
// Other weights move clients, so weights that work stay as they are.
func fitToBuckets(scheduler string, wanted []uint32) []uint32 {
	if scheduler != "sh" && scheduler != "mh" || len(wanted) == 0 {
		return nil
	}
	buckets, used, heaviest := Buckets(scheduler), wanted, slices.Max(wanted)
	limit := min(heaviest, uint32(buckets))
	if scheduler == "mh" {
		used, limit = reducedByMH(wanted), min(heaviest, 1<<mhBits-1)
	}
	if heaviest <= 1 || bucketsPerPass(used) <= buckets/4 && shareError(used, used, buckets) <= 1.0/8 {
		return nil
	}
	// Prefer small weights: the shares then stay right while a real server is down.
	const goodEnough = 0.05
	var best []uint32
	least := math.Inf(1)
	for top := uint32(1); top <= limit && least > goodEnough; top++ {
		try := make([]uint32, len(wanted))
		for i, w := range wanted {
			try[i] = uint32(fraction(uint64(w), uint64(top), uint64(heaviest)))
		}
		if top > 1 && bucketsPerPass(try) > buckets {
			break
		}
		if e := shareError(try, wanted, buckets); e < least {
			best, least = try, e
		}
	}
	if slices.Equal(best, wanted) {
		return nil
	}
	return best
}

// reducedByMH returns the weights that mh uses: divided by their greatest common
// divisor, and halved until they have mhBits.
func reducedByMH(weights []uint32) []uint32 {
	var gcd uint32
	for _, w := range weights {
		for w != 0 {
			gcd, w = w, gcd%w
		}
	}
	gcd = max(gcd, 1)
	shift := max(bits.Len32(slices.Max(weights)/gcd)-mhBits, 0)
	out := make([]uint32, len(weights))
	for i, w := range weights {
		out[i] = max(w/gcd>>shift, min(w, 1))
	}
	return out
}

// bucketsPerPass counts a real server with weight 0, too: sh gives it one bucket.
func bucketsPerPass(weights []uint32) (n int) {
	for _, w := range weights {
		n += int(max(w, 1))
	}
	return n
}

// shareError returns by which fraction, at most, the buckets of a real server differ
// from its share of wanted, in any order of the real servers.
func shareError(weights, wanted []uint32, buckets int) (worst float64) {
	const small = 20 // buckets; smaller shares can't be exact and are not worth large weights
	pass, total, used := bucketsPerPass(weights), 0.0, 0.0
	for i, w := range weights {
		total, used = total+float64(wanted[i]), used+float64(w)
	}
	passes, rest := buckets/pass, buckets%pass
	for i := range weights {
		w := int(weights[i])
		share := float64(wanted[i]) / total * float64(buckets) * used / float64(pass)
		first, last := passes*w+min(w, rest), passes*w+max(rest-(pass-w), 0)
		worst = max(worst, max(float64(first)-share, share-float64(last))/max(share, small))
	}
	return worst
}

// fit sets the weights for a scheduler with a hash table. They depend on the
// configuration and the agents but not on health, so a real server that fails or
// drains doesn't change the weights of the others.
func (r Rules) fit(list []Assignment, servers []Server, scale uint32) {
	buckets := Buckets(r.Scheduler)
	if buckets == 0 {
		return
	}
	wanted := make([]uint32, len(servers))
	agents := false
	for i, s := range servers {
		w := uint64(s.Weight) * uint64(scale)
		if s.Percent != allPercent && s.Percent != 0 { // 0 % is a drain
			w, agents = fraction(w, uint64(s.Percent), allPercent), true
		}
		wanted[i] = uint32(min(w, maxWeight))
	}
	fitted := fitToBuckets(r.Scheduler, wanted)
	for i, s := range servers {
		a := &list[i]
		a.Serving = wanted[i]
		if fitted != nil {
			a.Serving = fitted[i]
		}
		// Before its first verdict, a weight changes only if an earlier version left it unreduced.
		if a.Weight == 0 || s.waits() && a.Weight != wanted[i] {
			continue
		}
		var why string
		switch {
		case len(servers) > buckets:
			why = fmt.Sprintf("may get no clients: %s has only %d buckets for %d real servers", r.Scheduler, buckets, len(servers))
		case fitted != nil:
			why = fmt.Sprintf("weights are reduced in proportion, to fit the %d buckets of %s", buckets, r.Scheduler)
		default:
			continue
		}
		if a.Passing {
			why = a.Why + "; " + why
		}
		a.Weight, a.Why, a.Passing = a.Serving, why, a.Passing || agents
	}
}
