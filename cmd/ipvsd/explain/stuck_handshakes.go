package explain

import (
	"slices"

	"github.com/ipvsd/ipvsd/director/status"
)

// stuckHandshakes explains those of the matching real servers. They are no problems, because a stranger can cause them.
func (s *explainer) stuckHandshakes(match func(place) bool) {
	if s.status == nil {
		return
	}
	for _, v := range s.status.Virtuals {
		for _, stuck := range v.StuckHandshakes {
			if slices.ContainsFunc(stuck.Reals, func(real string) bool { return match(place{v.Name, real}) }) {
				s.quote([]string{stuck.Cure}, "At %s, %s.", s.when(stuck.Since), stuck.Reason)
			}
		}
	}
}

func hasStuckHandshakes(v status.Virtual) bool { return len(v.StuckHandshakes) > 0 }
