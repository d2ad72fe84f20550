package decide

import (
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// ManualChange is a real server, or the settings of a virtual service, as another program has left them.
type ManualChange struct {
	Service table.Service
	Real    table.Real
	Removed bool

	Fallback bool // it concerns the fallback, and ends when that is no longer needed
}

// Why returns the reason for the state of p, whose Real is zero for a virtual service.
func (c ManualChange) Why(p table.Pair) string {
	what, end := "changed it", `"ipvsd enable" or a reload`
	if !p.Real.IsValid() {
		end = "a reload"
	} else if c.Fallback {
		end = "a reload or a real server that comes up"
	}
	if c.Removed {
		what = "removed it"
	} else if p.Real.IsValid() && c.Real.Weight == 0 {
		what = "set weight 0"
	}
	return "another program, such as ipvsadm, " + what + "; " + end + " undoes that"
}

func (in input) keepManualChanges(s *Service, v *config.Virtual) {
	for pair, c := range in.ManualChanges {
		if pair.Service != v.Service.ServiceKey || !pair.Real.IsValid() {
			continue
		}
		s.Entry.Reals[pair.Real] = c.Real
		if c.Removed {
			delete(s.Entry.Reals, pair.Real)
		}
		s.set(pair.Real, &Reason{Rule: Manual, Why: c.Why(pair), Passing: true})
	}
	whole := table.Pair{Service: v.Service.ServiceKey}
	c, ok := in.ManualChanges[whole]
	if !ok {
		return
	}
	s.Wanted, s.WhyEntry = !c.Removed, c.Why(whole)
	if c.Removed {
		clear(s.Entry.Reals)
	} else {
		s.Entry.Service = c.Service
	}
}
