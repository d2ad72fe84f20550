package report

import (
	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
)

// addVoidChecks counts a real server in the status of its virtual service if one of its checks stays void.
// A check from a VIP doesn't count for lack of that address: a standby never has it, and otherwise that is a problem already.
func addVoidChecks(out *status.Virtual, cfg *config.Config, r config.Real, st checker.Status) {
	if st.Void == 0 {
		return
	}
	results := st.Checks
	if results == nil {
		results = []checker.Status{st}
	}
	checks := r.Checks()
	for i, one := range results[:min(len(results), len(checks))] { // they differ until the checker has applied a reload
		waitsForVIP := one.Last.NoSource && cfg.HasVIP(checks[i].Spec.Source)
		if !one.StaysVoid() || waitsForVIP {
			continue
		}
		if out.ChecksVoid == nil {
			out.ChecksVoid = &status.VoidChecks{Since: one.VoidSince, Reason: one.Last.Reason}
		}
		out.ChecksVoid.Reals++
		return
	}
}
