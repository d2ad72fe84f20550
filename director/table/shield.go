package table

// While expire_quiescent_template is on, sticky sessions leave every real server with weight 0. A shield exempts one:
// the kernel gets 1 for its weight and both thresholds. Sessions ignore thresholds, and schedulers skip a real server
// that has reached one. So it gets a new client only while it has no connection entry, and once at the beginning.
//
// Only the kernel's interface sees these values. Everywhere else, a shielded real server has weight 0.

// ObeysShields is false for one-packet scheduling, which leaves no connection entries, and for lblc, whose cache ignores thresholds.
func (s Service) ObeysShields() bool { return s.Flags&OnePacket == 0 && s.Scheduler != "lblc" }

// InKernel returns the settings that the kernel must get.
func (r Real) InKernel() Real {
	if r = r.Normal(); r.Shielded {
		r.Weight, r.Upper, r.Lower = 1, 1, 1
	}
	return r
}

// FromKernel is the reverse of InKernel, for a real server of the virtual service s.
func (r Real) FromKernel(s Service) Real {
	if s.Timeout > 0 && r.Weight == 1 && r.Upper == 1 && r.Lower == 1 {
		r.Weight, r.Shielded = 0, true
	}
	return r.Normal()
}

func (r Real) withNormalShield() Real {
	r.Shielded = r.Shielded && r.Weight == 0
	if r.Shielded {
		r.Upper, r.Lower = 0, 0
	}
	if r.Upper == 1 && r.Lower == 1 { // 0 means the same to the kernel, and can't be mistaken for a shield
		r.Lower = 0
	}
	return r
}

// onlyShieldDiffers reports whether an edit leaves a real server at weight 0, and adds or removes its shield.
func onlyShieldDiffers(have, want Real) bool {
	return have.Weight == 0 && want.Weight == 0 && have.Shielded != want.Shielded
}

// Unshield returns the steps that give the shielded real servers of our virtual services a plain weight 0.
func Unshield(have State, ours func(ServiceKey) bool) (steps []Step) {
	for _, key := range have.Keys() {
		for _, addr := range have[key].Addrs() {
			if r := have[key].Reals[addr]; r.Shielded && ours(key) {
				r.Shielded = false
				steps = append(steps, Step{Op: EditReal, Service: Service{ServiceKey: key}, Real: r, OnlyShield: true})
			}
		}
	}
	return steps
}
