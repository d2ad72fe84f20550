package status

import (
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

// AddDrains shows the real servers that are down here as draining, if another director has seen them ask for that.
// It removes the problems that say that a draining server is down, on whichever director.
func (s *Status) AddDrains(endOf func(virtual, real string) (time.Time, bool)) {
	type server struct{ virtual, real string }
	draining := map[server]bool{}
	for i := range s.Virtuals {
		v := &s.Virtuals[i]
		for j := range v.Reals {
			r := &v.Reals[j]
			if r.State == StateDown {
				if until, ok := endOf(v.Name, r.Address); ok {
					r.drainsUntil(until)
				}
			}
			if r.LeavesByItself() {
				draining[server{v.Name, r.Address}] = true
			}
		}
	}
	s.Problems = slices.DeleteFunc(s.Problems, func(p Problem) bool {
		isDown := p.Code == "real_down" || p.Code == "real_down_here"
		return isDown && draining[server{p.Virtual, p.Real}]
	})
}

func (r *Real) drainsUntil(until time.Time) {
	r.State, r.Verdict, r.Since = StateUp, StateUp, until.Add(-checker.DrainLimit)
	r.AgentDrains, r.DrainStatusUntil = true, &until
	r.Reason = checker.AskedForDrain + ", as another director has seen; " + r.Reason
}
