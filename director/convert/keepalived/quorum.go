package keepalived

import "slices"

// minUp converts the quorum to min_up. The quorum is a sum of weights, but
// min_up is a number of real servers. The two are equivalent only if the quorum
// needs the same number of real servers whichever of them are up.
func (v *virtual) minUp(reals []*real, fallback bool) {
	if h := v.n.last("hysteresis"); h != nil && h.arg(0) != "0" {
		v.noteDropped(h, "min_up has no hysteresis; if real servers flap, set rise and fall in [virtual.check], or damping")
	}
	n := v.n.last("quorum")
	if n == nil {
		return
	}
	var weights []int64
	total := int64(0)
	for _, r := range reals {
		if w, _ := v.weight(r); r.bad == "" && w > 0 {
			weights = append(weights, w)
			total += w
		}
	}
	quorum := v.number(n, 0, 1, 1, 1<<31-1)
	if quorum > total && total > 0 {
		v.note(n, "more than the total weight of all real servers; the output has %d, as keepalived does", total)
		quorum = total
	}
	slices.Sort(weights)
	most := minServers(weights, quorum) // lowest weights first
	slices.Reverse(weights)
	least := minServers(weights, quorum)
	if most != least {
		v.noteDropped(n, "keepalived sums weights, but min_up counts real servers: this quorum takes %d to %d of them; "+
			"the output has %d", least, most, max(least, 1))
	}
	switch {
	case least <= 1:
		v.t.Comment(n.comments()...)
		return
	case fallback:
		set(v.t, n, "min_up", least)
		return
	case v.n.last("quorum_up", "quorum_down") != nil:
		v.noteDropped(n, "without a sorry_server it only decides when keepalived runs quorum_up and quorum_down; "+
			"ipvsd runs them when the first real server comes up or the last goes down; "+
			"min_up = %d needs a fallback or a second tier", least)
	default:
		v.note(n, "it has no effect without a sorry_server, and min_up needs a fallback")
	}
	set(v.t, n, "min_up", least)
	v.t.Get("min_up").Note("needs a fallback or a second tier").Disable()
}

// minServers returns how many weights, from the start of the list, reach the
// quorum.
func minServers(weights []int64, quorum int64) int {
	for i, w := range weights {
		if quorum -= w; quorum <= 0 {
			return i + 1
		}
	}
	return len(weights)
}
