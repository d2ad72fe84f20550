package config

import (
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// CheckSpecs returns the checks of all real servers, and those that discovered ones will get.
func (v Virtual) CheckSpecs() (specs []checker.Spec) {
	for _, r := range v.Reals {
		for _, c := range r.Checks() {
			specs = append(specs, c.Spec)
		}
	}
	if v.Discover != nil {
		for _, c := range v.checks {
			specs = append(specs, c.spec)
		}
	}
	return specs
}

// DirectVIPs returns the VIPs of the virtual services with dr or tun. A mark without an address may stand for any [[vip]].
func (c *Config) DirectVIPs() checker.VIPs {
	vips := checker.VIPs{}
	for _, v := range c.Virtuals {
		if !slices.ContainsFunc(v.Reals, func(r Real) bool { return r.Forward != table.NAT }) {
			continue
		}
		for _, addr := range v.VIPs() {
			vips[addr] = true
		}
		if v.HandMarked() {
			for _, vip := range c.VIPs {
				vips[vip.Address.Addr()] = true
			}
		}
	}
	return vips
}

// Avoids returns those of the DirectVIPs that must not be the source of the real server's checks. With tun, the kernel
// gives the tunnel the same source as a check. If that is a VIP, the server drops the clients' packets, so it must fail its check.
func (r Real) Avoids(direct checker.VIPs) checker.VIPs {
	if r.Forward != table.DR {
		return nil
	}
	return direct
}
