package decide

import (
	"reflect"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// unlessSettled is like virtual, but returns the last decision if that followed from the configuration alone, and still does.
func (in input) unlessSettled(v *config.Virtual) *Service {
	if !in.isPlain(v) {
		return in.unlessReturning(v)
	}
	key := v.Service.ServiceKey
	inKernel := func(s *Service) bool { // they share the map until something in it changes
		return reflect.ValueOf(s.Entry.Reals).Pointer() == reflect.ValueOf(in.have.State[key].Reals).Pointer()
	}
	if last := in.Last[key]; last != nil && last.settled == v && inKernel(last) {
		return last
	}
	s := in.virtual(v)
	if len(s.Reasons) == 0 {
		s.settled = v
	}
	return s
}

// isPlain reports whether all real servers are up, and no rule has a use for the time or for another fact.
func (in input) isPlain(v *config.Virtual) bool {
	if v.Exclusive || v.Pool.Remembers() || len(in.ManualChanges) > 0 || len(in.Roles) > 0 && in.hasDirector(v) {
		return false
	}
	if in.fillsEmptyHash(v) {
		return false
	}
	for i := range v.Reals {
		pair := table.Pair{Service: v.Service.ServiceKey, Real: v.Reals[i].Addr}
		if _, hasFact := in.Reals[pair]; hasFact || in.Verdict(pair) != checker.Up {
			return false
		}
	}
	return true
}
