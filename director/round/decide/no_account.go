package decide

import (
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

const noAccount = "it answers this director with MySQL error 1130, unlike another server"

// HasMySQLCheck reports whether a real server can have an Account.
func HasMySQLCheck(r config.Real) bool {
	return r.AnyCheck(func(s checker.Spec) bool { return s.Type == checker.MySQL })
}

// Accounts says which databases are known to have admitted the director. Only from them is error 1130 a sign of a rebuild:
// the others may be healthy, and have accounts only for their clients.
type Accounts struct {
	Admitted map[int]bool            // the tiers whose databases all admitted the director when they last agreed
	WasOut   map[netip.AddrPort]bool // the databases that the process before this one seems to have kept out
}

func (a Accounts) expected(r config.Real) bool { return a.Admitted[tierOf(r)] || a.WasOut[r.Addr] }

func tierOf(r config.Real) int { return max(r.Tier, 1) }

// preferAdmitting keeps clients from databases that have begun to reject the director's address, if a serving one of the same tier
// still admits it. Such a database has probably been rebuilt, and rejects its clients, too. That is not sure, so its sessions
// continue where they can, and no writer changes.
func (in input) preferAdmitting(s *Service, v *config.Virtual) {
	if v.Exclusive || !slices.ContainsFunc(v.Reals, HasMySQLCheck) {
		return
	}
	s.Accounts = in.accounts(v)
	admits, mayAdmit := in.admittingTiers(s, v)
	for _, r := range v.Reals {
		rejects := in.Reals.of(v, r.Addr).Account == Rejects
		if !rejects || !s.Accounts.expected(r) || s.Entry.Reals[r.Addr].Weight == 0 {
			continue
		}
		staysOut := s.Accounts.WasOut[r.Addr] && mayAdmit[tierOf(r)]
		if !admits[tierOf(r)] && !staysOut {
			continue
		}
		s.zero(r.Addr, NoAccount, noAccount)
		if v.Service.Scheduler == "dh" { // it has no fallback flag
			delete(s.Entry.Reals, r.Addr)
		} else if v.Service.RefusesClients() {
			s.Entry.Service.Flags |= table.Sched1
			s.WhyEntry = "the clients of a database that rejects the director need another one"
		}
	}
}

// accounts adds the latest answers to what the last decision knew. A database that is down counts only if it last answered 1130.
func (in input) accounts(v *config.Virtual) Accounts {
	key := v.Service.ServiceKey
	last := in.Last.Of(key).Accounts
	if in.Last[key] == nil {
		last.WasOut = in.outInKernel(v)
	}
	databases := slices.DeleteFunc(slices.Clone(v.Reals), func(r config.Real) bool { return !HasMySQLCheck(r) })
	size, admitting, rejecting := map[int]int{}, map[int]int{}, map[int]int{}
	for _, r := range databases {
		size[tierOf(r)]++
		switch in.Reals.of(v, r.Addr).Account {
		case Rejects:
			rejecting[tierOf(r)]++
		case Admits:
			admitting[tierOf(r)]++
		}
	}
	next := Accounts{Admitted: map[int]bool{}, WasOut: map[netip.AddrPort]bool{}}
	for _, r := range databases {
		pair, tier := table.Pair{Service: key, Real: r.Addr}, tierOf(r)
		if rejecting[tier] == size[tier] {
			continue
		}
		next.Admitted[tier] = last.Admitted[tier] || admitting[tier] == size[tier]
		mayReject := in.Reals[pair].Account == Rejects || in.Verdict(pair) == checker.Unknown
		if last.WasOut[r.Addr] && mayReject && !in.Reals[pair].IsOverridden() {
			next.WasOut[r.Addr] = true
		}
	}
	return next
}

// outInKernel returns the real servers that get no clients from the kernel's table, although another one of their tier does.
func (in input) outInKernel(v *config.Virtual) map[netip.AddrPort]bool {
	held := in.have.State[v.Service.ServiceKey].Reals
	serving := map[int]bool{}
	for _, r := range v.Reals {
		if held[r.Addr].Weight > 0 {
			serving[tierOf(r)] = true
		}
	}
	out := map[netip.AddrPort]bool{}
	for _, r := range v.Reals {
		real, isHeld := held[r.Addr]
		if isHeld || v.Service.Scheduler == "dh" { // see preferAdmitting
			out[r.Addr] = real.Weight == 0 && serving[tierOf(r)]
		}
	}
	return out
}

// RejectingStandIns returns the databases that have begun to reject the director and get clients,
// if an operator took out one that admits it.
func (f *Facts) RejectingStandIns(v *config.Virtual) (standIns []netip.AddrPort) {
	key := v.Service.ServiceKey
	last := f.Last.Of(key)
	takenOut := false
	for _, r := range v.Reals {
		known := f.Reals.of(v, r.Addr)
		if known.Account == Rejects && last.Accounts.expected(r) && last.Entry.Reals[r.Addr].Weight > 0 {
			standIns = append(standIns, r.Addr)
		}
		if known.Account == Admits && known.IsOverridden() {
			takenOut = true
		}
	}
	if !takenOut {
		return nil
	}
	return standIns
}

// admittingTiers returns the tiers in which a serving database admits the director, and those in which one has no verdict yet.
func (in input) admittingTiers(s *Service, v *config.Virtual) (admits, mayAdmit map[int]bool) {
	admits, mayAdmit = map[int]bool{}, map[int]bool{}
	for _, r := range v.Reals {
		pair := table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}
		if !in.willServe(s, pair) {
			continue
		}
		if in.Reals[pair].Account == Admits {
			admits[tierOf(r)] = true
		}
		if in.Verdict(pair) == checker.Unknown && HasMySQLCheck(r) {
			mayAdmit[tierOf(r)] = true
		}
	}
	return admits, mayAdmit
}

// willServe reports whether a real server has weight, and loses it neither by a manual change nor by a suspension.
func (in input) willServe(s *Service, p table.Pair) bool {
	if in.Reals[p].AcceptsNothing() {
		return false
	}
	if change, ok := in.ManualChanges[p]; ok {
		return !change.Removed && change.Real.Weight > 0
	}
	return s.Entry.Reals[p.Real].Weight > 0
}
