package decide

import (
	"cmp"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// placeholderTime is how long a placeholder stays once its virtual service has a weight. It must cover a check that takes
// a second, and be short, because clients move when the placeholder goes.
const placeholderTime = 1500 * time.Millisecond

// fillsEmptyHash reports whether the decision adds the first real servers of a virtual service with a hash scheduler.
// A caller without a time has no later decision.
func (in input) fillsEmptyHash(v *config.Virtual) bool {
	return v.Service.Hashes() && len(in.have.State[v.Service.ServiceKey].Reals) == 0 && !in.now.IsZero()
}

// addPlaceholders gives the real servers without a verdict their places in the kernel's list, with weight 0, as quiescent
// does. Otherwise the hash table would depend on which check ends first. Beside other real servers, none is added.
func (in input) addPlaceholders(s *Service, v *config.Virtual) {
	hasFallbackFlag := v.Service.Hashes() && v.Service.Scheduler != "dh"
	if !hasFallbackFlag || v.Exclusive || s.Entry.Hashed != nil {
		return
	}
	key := v.Service.ServiceKey
	var deadline time.Time
	if s.Entry.Live() > 0 {
		deadline = in.now.Add(placeholderTime)
	}
	for _, r := range v.Reals {
		_, wanted := s.Entry.Reals[r.Addr]
		if wanted || s.Of(r.Addr).Rule != NoVerdict || r.Check.Type == checker.Off {
			continue
		}
		_, inKernel := in.have.State[key].Reals[r.Addr]
		if !inKernel && !in.fillsEmptyHash(v) {
			continue
		}
		until := cmp.Or(in.Last.Of(key).Of(r.Addr).Until, deadline)
		if !until.IsZero() && !in.now.Before(until) {
			continue
		}
		placeholder := r.Real
		placeholder.Weight = 0
		s.Entry.Reals[r.Addr] = placeholder
		s.set(r.Addr, &Reason{Rule: NoVerdict, Until: until})
		if s.Next.IsZero() || !until.IsZero() && until.Before(s.Next) {
			s.Next = until
		}
	}
}

// orderAsInFile adds the first real servers in the order of the file. table.Plan would sort them by address.
func (in input) orderAsInFile(s *Service, v *config.Virtual) {
	if !in.cfg.Traits.KeepsHashBuckets || !in.fillsEmptyHash(v) {
		return
	}
	add := func(r table.Real) {
		if real, ok := s.Entry.Reals[r.Addr]; ok {
			s.Entry.Hashed = append(s.Entry.Hashed, table.Hashed{Addr: r.Addr, Weight: real.Weight})
		}
	}
	for _, r := range v.Reals {
		add(r.Real)
	}
	if v.Fallback != nil { // an ldirectord.cf has none that is a real server, too
		add(*v.Fallback)
	}
}
