package pool

import (
	"fmt"
	"strings"
	"time"
)

const (
	maxWeight  = 65535 // the limit of ipvsadm; the kernel accepts more
	maxScale   = 100   // target for the smallest weight with FineWeights
	allPercent = 100
)

// weightScale returns the factor for all weights, and its reason. The ratios
// between the weights stay, so each server gets its configured share of the
// connections.
func (r Rules) weightScale(servers []Server) (uint32, string) {
	if !r.FineWeights {
		return 1, ""
	}
	var least, most uint32
	for _, s := range servers {
		if s.Weight > 0 && (least == 0 || s.Weight < least) {
			least = s.Weight
		}
		most = max(most, s.Weight)
	}
	if least == 0 {
		return 1, ""
	}
	n := min((maxScale+least-1)/least, maxWeight/most)
	if n <= 1 {
		return 1, ""
	}
	return n, fmt.Sprintf("weights are multiplied by %d, to allow fractions of them", n)
}

// weigh returns the weight of a server that serves: the configured one, changed by
// its agent and reduced by its slow start. A weight above 0 is never reduced to 0,
// unless the agent asks for 0 %.
func (p Policy) weigh(s Server, rec record, now time.Time, scale uint32, text string) (a Assignment) {
	w := uint64(s.Weight) * uint64(scale)
	whole := w
	var why []string
	if s.Percent != allPercent {
		a.Passing = true
		why = append(why, fmt.Sprintf("from the check: %d %%", s.Percent))
		w = fraction(w, uint64(s.Percent), allPercent)
	}
	if done, ok := p.slowStartProgress(rec, now); ok {
		a.Rising, a.Passing, a.Until = true, true, rec.rising.Add(p.SlowStart)
		why = append(why, fmt.Sprintf("slow start: %s of %s", formatDuration(done), formatDuration(p.SlowStart)))
		w = fraction(w, uint64(done), uint64(p.SlowStart))
	}
	a.Weight, a.Why = uint32(min(w, maxWeight)), text
	if len(why) > 0 {
		a.Why = fmt.Sprintf("%s, of weight %d", strings.Join(why, ", "), whole)
	}
	return a
}

// fraction returns w*of/whole, rounded, but at least 1 unless w or of is 0.
func fraction(w, of, whole uint64) uint64 {
	if w == 0 || of == 0 {
		return 0
	}
	return max((w*of+whole/2)/whole, 1)
}
