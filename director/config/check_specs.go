package config

import "github.com/ipvsd/ipvsd/checker"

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
