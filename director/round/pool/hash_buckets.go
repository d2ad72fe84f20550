package pool

import (
	"cmp"
	"fmt"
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

// exactEnough is the error of the shares up to which smaller weights are better.
const exactEnough = 0.05

// fitToBuckets returns the weights with which the scheduler divides its hash table
// in the proportions of wanted, or nil if wanted itself does.
//
// sh and mh go through the real servers again and again, and give each as many
// buckets as its weight, until none is left (ip_vs_sh.c, ip_vs_mh.c). The last pass is
// incomplete, so the shares are right only if the weights are small or fill the table
// exactly. dh ignores them. Other weights move clients, so weights that work stay as they are.
func (r Rules) fitToBuckets(wanted []uint32, list []Assignment, servers []Server) []uint32 {
	if r.Scheduler != "sh" && r.Scheduler != "mh" || len(wanted) < 2 || slices.Max(wanted) <= 1 {
		return nil
	}
	buckets, used := Buckets(r.Scheduler), wanted
	if r.Scheduler == "mh" {
		used = reducedByMH(wanted)
	}
	if bucketsPerPass(used) <= buckets/4 && shareError(used, used, buckets) <= 1.0/8 {
		return nil
	}
	// With weight 1, a real server of sh can fail without moving the clients of others.
	best := scaledTo(1, wanted)
	least := shareError(best, wanted, buckets)
	heaviest := slices.Max(wanted)
	unequal := slices.ContainsFunc(wanted, func(w uint32) bool { return w > 0 && w < heaviest })
	if r.Scheduler == "sh" && unequal && least > exactEnough {
		return r.onePass(wanted, list, servers)
	}
	for top := uint32(2); r.Scheduler == "mh" && top < 1<<mhBits && least > exactEnough; top++ {
		try := scaledTo(top, wanted)
		if e := shareError(try, wanted, buckets); e < least && bucketsPerPass(try) <= buckets {
			best, least = try, e
		}
	}
	return best
}

// scaledTo returns weights with nearly the same proportions, of which the largest is top.
func scaledTo(top uint32, weights []uint32) []uint32 {
	out, heaviest := make([]uint32, len(weights)), slices.Max(weights)
	for i, w := range weights {
		out[i] = uint32(fraction(uint64(w), uint64(top), uint64(heaviest)))
	}
	return out
}

// onePass divides the buckets of sh among the real servers that serve, by the method of
// Sainte-Laguë. Each has one range of buckets, so a failure only shifts the borders.
func (r Rules) onePass(wanted []uint32, list []Assignment, servers []Server) []uint32 {
	out, left := make([]uint32, len(wanted)), shBuckets
	var serving []int
	for i, a := range list {
		if a.Weight > 0 {
			out[i], serving = 1, append(serving, i)
		}
		if !a.Down || r.Quiescent {
			left--
		}
	}
	claim := func(i int) float64 { return float64(wanted[i]) / (float64(out[i]) + 0.5) }
	for ; left > 0 && len(serving) > 0; left-- {
		out[slices.MaxFunc(serving, func(i, j int) int {
			return cmp.Or(cmp.Compare(claim(i), claim(j)), servers[i].Addr.Compare(servers[j].Addr))
		})]++
	}
	return out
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

// fit sets the weights for a scheduler with a hash table, after all other rules.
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
	fitted := r.fitToBuckets(wanted, list, servers)
	for i, s := range servers {
		a := &list[i]
		a.Serving = wanted[i]
		if fitted != nil {
			a.Serving = fitted[i]
		}
		// Before its first verdict, a weight changes only if an earlier version left it unscaled.
		if a.Weight == 0 || s.waits() && a.Weight != wanted[i] {
			continue
		}
		var why string
		switch {
		case len(servers) > buckets:
			why = fmt.Sprintf("may get no clients: %s has only %d buckets for %d real servers", r.Scheduler, buckets, len(servers))
		case fitted != nil:
			why = fmt.Sprintf("weights are scaled to fit the %d buckets of %s", buckets, r.Scheduler)
		default:
			continue
		}
		if a.Passing {
			why = a.Why + "; " + why
		}
		a.Weight, a.Why, a.Passing = a.Serving, why, a.Passing || agents
	}
}
