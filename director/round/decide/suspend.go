package decide

import (
	"net/netip"

	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/pool"
	"github.com/ipvsd/ipvsd/director/table"
)

// suspend leaves the real servers in the table, because the kernel would end the connections of one that is removed.
func (in input) suspend(s *Service, v *config.Virtual, d pool.Decision) {
	losesSessions := v.Service.Timeout > 0 && !in.KeepsSessions
	if losesSessions || v.Service.RefusesClients() {
		return
	}
	var suspended []netip.AddrPort
	for i, a := range d.Assignments {
		if !a.Suspended {
			continue
		}
		pair := table.Pair{Service: v.Service.ServiceKey, Real: v.Reals[i].Addr}
		failure := in.Reals[pair].Unresponsive
		if hashLosesSessions(v, s.Entry.Reals[pair.Real].Weight, failure.Kind) {
			continue
		}
		if !failure.Outdated || in.Last.Reason(pair).Rule == Suspended {
			suspended = append(suspended, pair.Real)
		}
	}
	for _, addr := range s.dispensable(suspended) {
		failure := in.Reals.of(v, addr).Unresponsive
		why := "suspended, it accepts no connections: " + failure.Reason
		if failure.LacksVIP() {
			why = "suspended, it seems to lack the VIP"
		}
		s.zero(addr, Suspended, why)
	}
}

// hashLosesSessions reports whether a suspension would move clients that a hash of their address ties to a working real server.
// A file that sets the fallback flag has accepted that.
func hashLosesSessions(v *config.Virtual, weight uint32, kind passive.Kind) bool {
	if !v.FallbackDefault || v.Service.Flags&table.Sched2 != 0 {
		return false
	}
	mayHavePaused := v.Quiescent && kind == passive.Silent
	movesOthers := v.Service.Scheduler == "sh" && weight > 1 // sh fills its table by the weights, and counts 0 as 1
	return mayHavePaused || movesOthers
}
