package status

import "slices"

// markReals shows at the real servers what a problem of another director says about them.
func (s *Status) markReals(p Problem) {
	clientsFail, lacksVIP := p.Code == "clients_fail" && p.Reals != nil, p.Code == "real_lacks_vip"
	if !clientsFail && !lacksVIP {
		return
	}
	i := slices.IndexFunc(s.Virtuals, func(v Virtual) bool { return v.Name == p.Virtual })
	if i < 0 {
		return
	}
	v := &s.Virtuals[i]
	if clientsFail {
		v.markFailing(*p.Reals)
		return
	}
	for j := range v.Reals {
		if r := &v.Reals[j]; r.Address == p.Real && r.State == StateUp && !r.LacksVIP {
			r.LacksVIP, r.LacksVIPSince = true, p.Since
		}
	}
}
