package director

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/pool"
	"github.com/ipvsd/ipvsd/director/table"
)

// Verdicts are the checker's verdicts by real server. A real server without an
// entry has no verdict yet.
type Verdicts map[table.Pair]checker.State

// DesiredState is the table that results from the configuration, the verdicts
// and the overrides.
type DesiredState struct {
	State table.State

	// Waiting has the virtual services in which no real server serves yet and
	// at least one has no verdict yet or is still to be discovered. Real servers that serve there now stay
	// in the table, even if the configuration no longer has them.
	Waiting map[table.ServiceKey]bool

	// Removed has the real servers that an override removes from the table. No
	// other rule keeps them in.
	Removed map[table.Pair]bool

	// Decisions has the virtual services whose fallback serves, or in which the
	// weight of a real server differs from what its verdict and the configuration say.
	Decisions map[table.ServiceKey]pool.Decision

	suspended  adjustments // the real servers that should get no new connections, see suspend
	sameHashes bool        // the hash tables must be those of the other directors
}

func newWanted(virtuals int) DesiredState {
	return DesiredState{
		State:     make(table.State, virtuals),
		Waiting:   map[table.ServiceKey]bool{},
		Removed:   map[table.Pair]bool{},
		Decisions: map[table.ServiceKey]pool.Decision{},
		suspended: adjustments{},
	}
}

// serves reports whether a real server of a virtual service gets new connections.
func (w DesiredState) serves(v config.Virtual) bool {
	reals := w.State[v.Service.ServiceKey].Reals
	return slices.ContainsFunc(v.Reals, func(r config.Real) bool { return reals[r.Addr].Weight > 0 })
}

// Desired computes the table from the configuration, the verdicts and the
// overrides.
//
// adopted has the real servers that the kernel had when this process first saw
// them. Until its first verdict, such a server keeps its weight: one that
// served continues to serve over a restart, and one that was drained by hand
// stays drained. A real server that has no verdict and that the kernel did not
// have gets no traffic.
//
// An override only takes traffic away from its own real server. The weights of
// the others stay, unless the configuration has tiers or min_up: real servers
// with an override do not count there.
//
// Package pool defines the order in which health, damping, agents, slow start,
// tiers, min_up, fail-open and overrides apply. Desired has no history, so it
// applies no slow start, damping or fail-open; the running director does.
func Desired(cfg *config.Config, verdicts Verdicts, adopted map[table.Pair]table.Real, overrides override.Effects) DesiredState {
	verdict := func(p table.Pair) checker.State { return verdicts[p] }
	return weightInputs{verdict: verdict, adopted: adopted, overrides: overrides}.desired(cfg)
}

func (s weightInputs) desired(cfg *config.Config) DesiredState {
	want := newWanted(len(cfg.Virtuals) + len(cfg.CheckServices))
	// Without the right to change expire_nodest_conn, a new order could cut connections.
	want.sameHashes = cfg.Cluster != nil && cfg.Sysctl.Manage
	for _, v := range cfg.Virtuals {
		want.add(v, s)
	}
	maps.Copy(want.State, cfg.CheckServices) // unchanged: verdicts and overrides do not apply to them
	return want
}

func (w DesiredState) add(v config.Virtual, s weightInputs) {
	rules := pool.Rules{
		Policy: v.Pool, Fallback: v.Fallback != nil, FineWeights: v.FineWeights(),
		Scheduler: v.Service.Scheduler, Quiescent: v.Quiescent,
	}
	d := pool.Decide(rules, s.servers(v, nil), s.memory[v.Service.ServiceKey], s.now)
	delete(w.Decisions, v.Service.ServiceKey)
	if d.Fallback || d.Notable() {
		w.Decisions[v.Service.ServiceKey] = d
	}
	delete(w.suspended, v.Service.ServiceKey)
	e := table.Entry{Service: v.Service, Reals: make(map[netip.AddrPort]table.Real, len(v.Reals)+1)}
	serving, waiting := false, v.AwaitsDiscovery()
	for i, r := range v.Reals {
		pair := table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}
		real := r.Real
		real.Weight = d.Assignments[i].Weight
		effect := s.overrides[pair]
		if effect == override.Quiesce && !v.Quiescent && s.verdict(pair) == checker.Down {
			effect = override.Remove // it is down and can't finish its connections
		}
		delete(w.Removed, pair)
		switch {
		case effect == override.Remove:
			w.Removed[pair] = true
			continue
		case effect == override.Quiesce:
			real.Weight = 0
		case d.Assignments[i].Down:
			waiting = waiting || (s.verdict(pair) == checker.Unknown && r.Check.Type != checker.Off)
			if !v.Quiescent {
				continue
			}
		}
		if d.Assignments[i].Suspended {
			w.suspended.add(pair, s.unresponsive[pair].Reason)
		}
		e.Reals[real.Addr] = real
		serving = serving || real.Weight > 0
	}
	if d.Fallback {
		e.Reals[v.Fallback.Addr] = *v.Fallback
	}
	if held := s.kernel[v.Service.ServiceKey].Reals; held != nil && maps.Equal(held, e.Reals) {
		e.Reals = held
	}
	if v.HeldByAll || w.sameHashes && v.Service.Hashes() {
		e.Hashed = hashed(v, e, d)
	}
	w.State[v.Service.ServiceKey] = e
	if waiting && !serving {
		w.Waiting[v.Service.ServiceKey] = true
	}
}

// hashed returns what the scheduler computes its hash table from, so that it is the same on
// all directors that have the same file: the real servers by address, whether they are up
// or not. For mh, they have the weights with which they serve. Without mh-fallback, those
// that don't serve are left out, because the kernel would refuse the clients of their part.
func hashed(v config.Virtual, e table.Entry, d pool.Decision) []table.Hashed {
	list := make([]table.Hashed, 0, len(v.Reals))
	mh := v.Service.Scheduler == "mh"
	for i, r := range v.Reals {
		real, ok := e.Reals[r.Addr]
		if mh && real.Weight == 0 && (v.HeldByAll || !v.Service.RefusesClients()) {
			real.Weight = d.Assignments[i].Serving
		}
		if ok && (real.Weight > 0 || !mh) {
			list = append(list, table.Hashed{Addr: r.Addr, Weight: real.Weight})
		}
	}
	slices.SortFunc(list, func(a, b table.Hashed) int { return a.Addr.Compare(b.Addr) })
	return list
}

// Retain adds real servers to the desired state that it lacks but that clients
// still need:
//
//   - If a virtual service waits for a first verdict, the real servers that serve
//     now stay and replace the fallback.
//   - A real server with open connections stays at weight 0, together with
//     its virtual service, so that no connection is cut. left reports whether it
//     may still finish them; it is called for no other real server.
//
// Retain returns the resulting state and the set of retained real servers.
func Retain(want DesiredState, have table.Have, ours func(table.ServiceKey) bool, left func(table.Pair) bool) (table.State, map[table.Pair]bool) {
	out := maps.Clone(want.State)
	retained := map[table.Pair]bool{}
	for key, held := range have.State {
		entry, wanted := want.State[key]
		if !wanted && !ours(key) {
			continue
		}
		kept := map[netip.AddrPort]table.Real{}
		serving := false
		for addr, real := range held.Reals {
			pair := table.Pair{Service: key, Real: addr}
			if _, ok := entry.Reals[addr]; ok || want.Removed[pair] {
				continue
			}
			if want.Waiting[key] && real.Weight > 0 {
				kept[addr], retained[pair] = real, true
				serving = true
			} else if have.Open(pair) > 0 && left(pair) {
				real.Weight = 0
				kept[addr], retained[pair] = real, true
			}
		}
		if len(kept) == 0 {
			continue
		}
		if !wanted {
			entry = table.Entry{Service: held.Service}
		}
		for addr, real := range entry.Reals {
			// In a service that waits, only the fallback has weight.
			if !serving || real.Weight == 0 {
				kept[addr] = real
			}
		}
		entry.Reals = kept
		if entry.Hashed != nil && entry.Service.Scheduler != "mh" { // those that stay keep their buckets
			entry.Hashed = make([]table.Hashed, 0, len(kept))
			for _, addr := range entry.Addrs() {
				entry.Hashed = append(entry.Hashed, table.Hashed{Addr: addr, Weight: kept[addr].Weight})
			}
		}
		out[key] = entry
	}
	return out, retained
}

// mayDrain reports whether an unwanted real server may finish its connections.
// One that is still in the configuration was removed by its health check, with
// quiescent = false, and does not answer. Virtual services that carry health
// checks have no connections to finish.
func (rc *reconciler) mayDrain(run running, p table.Pair) bool {
	if _, ok := run.watches[p]; ok || run.cfg.Director.RemovalGrace == 0 || run.cfg.Director.IsCheckMark(p.Service) {
		return false
	}
	if _, ok := rc.leaving[p]; !ok {
		rc.leaving[p] = time.Now().Add(run.cfg.Director.RemovalGrace)
	}
	return time.Now().Before(rc.leaving[p])
}

// subset returns the entries of s with the given keys.
func subset(s table.State, keys []table.ServiceKey) table.State {
	out := make(table.State, len(keys))
	for _, key := range keys {
		if e, ok := s[key]; ok {
			out[key] = e
		}
	}
	return out
}
