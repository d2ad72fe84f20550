package decide

import (
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// Return is a real server that is back from an override or a removal. Its verdict may be about the program that ran before.
type Return struct {
	Since  time.Time
	Tries  int  // how often an additional check was due
	Failed bool // the latest run of a check began after Since, and has failed
}

var awaitsCheck = &Reason{Rule: Returning, Passing: true, Why: "back, but waits for a new health check to pass"}

// unlessReturning is like virtual, but keeps returning real servers out where that is harmless.
func (in input) unlessReturning(v *config.Virtual) *Service {
	trusting := in.virtual(v)
	in.waiting = in.mayWait(v, trusting)
	if len(in.waiting) == 0 {
		return trusting
	}
	if s := in.virtual(v); in.servesWithout(s, trusting) {
		return s
	}
	return trusting
}

// mayWait returns the returning real servers that are about to get their weight. One that has it keeps it.
func (in input) mayWait(v *config.Virtual, trusting *Service) map[netip.AddrPort]bool {
	if v.Exclusive { // waiting could change the writer
		return nil
	}
	waiting := map[netip.AddrPort]bool{}
	for _, r := range v.Reals {
		pair := table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}
		if !in.Reals[pair].IsReturning() {
			continue
		}
		held, inKernel := in.have.State[pair.Service].Reals[r.Addr]
		refuses := inKernel && v.Service.RefusesClients()
		if held.Weight == 0 && trusting.Entry.Reals[r.Addr].Weight > 0 && !refuses {
			waiting[r.Addr] = true
		}
	}
	return waiting
}

// servesWithout reports whether clients are served in s, and no backup or fallback begins to get them only because others wait.
func (in input) servesWithout(s, trusting *Service) (serves bool) {
	key := s.Entry.Service.ServiceKey
	for addr, r := range s.Entry.Reals {
		stepsIn := trusting.Entry.Reals[addr].Weight == 0 && in.have.State[key].Reals[addr].Weight == 0
		if r.Weight > 0 && stepsIn {
			return false
		}
		serves = serves || in.willServe(s, table.Pair{Service: key, Real: addr})
	}
	return serves
}
