package config

import "slices"

// validateExclusive refuses the keys that would give clients to a second real server, or would change the writer although it serves.
func (b *virtualReader) validateExclusive() {
	if !b.Exclusive {
		return
	}
	for _, key := range []string{"fallback", "min_up", "slow_start", "fail_open", "damping"} {
		if b.raw.has(key) {
			b.fail(key, "can't be combined with exclusive = true, which chooses the real server itself; leave it out")
		}
	}
	if i := slices.IndexFunc(b.Reals, func(r Real) bool { return r.Tier > 1 }); i >= 0 {
		b.errorf(b.Reals[i].Line, "tier: with exclusive = true, the order of the real servers says which one is next; leave it out")
	}
}

// checkOneService refuses exclusive = true in a table that stands for several virtual services, because each would choose its own writer.
func checkOneService(r *diagnostics, raw *rawVirtual, services int) {
	if raw.Exclusive && services > 1 {
		r.keyErrorf(raw, "exclusive", "needs a single address, port and protocol, but this [[virtual]] has %d combinations; "+
			"write one, or add fwmark = %d, which makes them one virtual service", services, advisedMark)
	}
}

// checkWritersInCluster wants one director that chooses each writer: the holder of one group.
func checkWritersInCluster(r *diagnostics, cfg *Config) {
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		if !v.Exclusive || cfg.Cluster == nil || !identified(v.Service) {
			continue
		}
		if groups := cfg.GroupsOf(v); len(groups) != 1 || groups[0].Holders == AllHolders {
			r.errorf(v.Line, "exclusive: several directors can get the clients of this virtual service, and each would choose its own writer; "+
				"put its VIP in a group with holders = \"one\". For a fwmark without address, that must be the only group")
		}
	}
}
