package report

import (
	"math"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
)

// firstTier returns the tier that serves while all is well.
func firstTier(reals []config.Real) int {
	first := math.MaxInt
	for i := range reals {
		if r := &reals[i]; r.Weight > 0 {
			first = min(first, max(r.Tier, 1))
		}
	}
	return first
}

// isSpare reports whether a real server would get no clients from this director even if all were well.
func isSpare(r *config.Real, firstTier int, d *decide.Service) bool {
	if d.Writer.IsValid() {
		return r.Addr != d.Writer
	}
	leftToActive := d.Of(r.Addr).Rule == decide.Standby && d.Entry.Reals[r.Addr].Weight == 0
	return r.Weight == 0 || r.Tier > firstTier || leftToActive
}
