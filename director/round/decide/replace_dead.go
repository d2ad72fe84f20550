package decide

import (
	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// replaceDead lends sh and mh their fallback flag while a real server stays down, or while the sorry server has the
// clients. It runs after orderHashes, so that the flag changes no director's hash table.
func (in input) replaceDead(s *Service, v *config.Virtual) {
	if !in.mayLendFlag(s, v) {
		return
	}
	keeps := in.keepsFlag(s, v)
	for addr, r := range s.Entry.Reals {
		if r.Weight > 0 {
			continue
		}
		pair := table.Pair{Service: v.Service.ServiceKey, Real: addr}
		stillOut := in.Verdict(pair) != checker.Up || s.Of(addr).Damped
		if s.Fallback || in.Reals[pair].StaysDown || keeps && stillOut {
			s.Entry.Service.Flags |= table.Sched1
			s.WhyEntry = "the clients of a real server that is down need another one"
			return
		}
	}
}

// mayLendFlag reports whether the scheduler refuses the clients of a dead server, and the director may change that.
func (in input) mayLendFlag(s *Service, v *config.Virtual) bool {
	if !v.Service.RefusesClients() || in.cfg.Traits.KeepsHashBuckets {
		return false
	}
	leavesOutDead := s.Entry.Hashed != nil && !v.HeldByAll // see orderHashes
	return v.Service.Scheduler == "sh" || v.Service.Scheduler == "mh" && !leavesOutDead
}

// keepsFlag reports whether a flag that the kernel has stays until the real servers are back, also over a restart of
// the daemon. An outage of all ends it, because the first server to return would get all users for good.
func (in input) keepsFlag(s *Service, v *config.Virtual) bool {
	key := v.Service.ServiceKey
	outage := !s.Serving || in.Last.Of(key).Fallback
	return in.have.State[key].Service.Flags&table.Sched1 != 0 && !outage
}
