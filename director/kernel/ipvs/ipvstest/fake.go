// Package ipvstest provides an in-memory IPVS table that follows the kernel's rules (net/netfilter/ipvs/ip_vs_ctl.c)
// and returns the same errors. It also contains the contract test that both this table and the real one (package
// ipvs) must pass: contract.go, settings.go and errors.go (refused steps). Code must not rely on anything else.
package ipvstest

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/ipvsd/ipvsd/director/table"
)

// Fake is an IPVS table in memory. All methods may be called from any
// goroutine. Except for Live, they return copies.
type Fake struct {
	mu       sync.Mutex
	state    table.State
	hashed   map[table.ServiceKey][]table.Hashed // with the true last weights; see Hashed
	counters map[table.Pair]table.Counters       // Real is zero for the counters of a service
	lacking  map[string]bool                     // missing modules of schedulers and persistence engines
	fail     func(table.Step) error
	steps    int
	timeouts table.Timeouts
}

// New returns an empty table of a kernel that has every scheduler and the
// persistence engine sip.
func New() *Fake {
	return &Fake{
		state:    table.State{},
		hashed:   map[table.ServiceKey][]table.Hashed{},
		counters: map[table.Pair]table.Counters{},
		lacking:  map[string]bool{},
		timeouts: table.Timeouts{TCP: 900, TCPFin: 120, UDP: 300},
	}
}

// FailStep makes Do call f before each step. If f returns an error, that is the
// result of the step, and the step isn't performed. The table is locked during
// f, so f may call no method except Live. nil removes f.
func (k *Fake) FailStep(f func(table.Step) error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fail = f
}

// Unload removes a scheduler or persistence engine from the kernel.
func (k *Fake) Unload(module string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.lacking[module] = true
}

// Flush empties the table, as "ipvsadm -C" by another program does.
func (k *Fake) Flush() {
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.state)
	clear(k.hashed)
	clear(k.counters)
}

// Count sets the counters of a real server, or of a service if p.Real is zero.
// They are deleted together with it.
func (k *Fake) Count(p table.Pair, c table.Counters) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.counters[p] = c
}

// State returns a copy of the table.
func (k *Fake) State() table.State {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.state.Clone()
}

// Hashed returns what the scheduler mh would compute its hash table from. Unlike
// a read, it has the last weights of real servers with weight 0.
func (k *Fake) Hashed(key table.ServiceKey) []table.Hashed {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.hashed[key])
}

// Live returns the table itself. Only f of FailStep may use it.
func (k *Fake) Live() table.State { return k.state }

// Steps returns the number of steps that were performed since New.
func (k *Fake) Steps() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.steps
}

// Read returns the whole table, or only the given services. Services that don't
// exist are missing from the result.
func (k *Fake) Read(ctx context.Context, only ...table.ServiceKey) (table.Have, error) {
	if err := ctx.Err(); err != nil {
		return table.Have{}, fmt.Errorf("read the table: %w", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	have := table.Have{
		State:    table.State{},
		Reals:    map[table.Pair]table.Counters{},
		Services: map[table.ServiceKey]table.Counters{},
	}
	if len(only) == 0 {
		only = k.state.Keys()
	}
	for _, key := range only {
		e, ok := k.state[key]
		if !ok {
			continue
		}
		e.Reals = maps.Clone(e.Reals)
		if e.Service.Hashes() {
			for _, h := range k.hashed[key] {
				e.Hashed = append(e.Hashed, table.Hashed{Addr: h.Addr, Weight: e.Reals[h.Addr].Weight})
			}
		}
		have.State[key] = e
		have.Services[key] = k.counters[table.Pair{Service: key}]
		for a := range e.Reals {
			p := table.Pair{Service: key, Real: a}
			have.Reals[p] = k.counters[p]
		}
	}
	return have, nil
}

// Timeouts returns the timeouts of connections.
func (k *Fake) Timeouts(ctx context.Context) (table.Timeouts, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.timeouts, ctx.Err()
}

// SetTimeouts changes the timeouts that are not 0.
func (k *Fake) SetTimeouts(ctx context.Context, t table.Timeouts) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.timeouts = t.Or(k.timeouts)
	return nil
}

// ReadState returns the whole table without counters.
func (k *Fake) ReadState(ctx context.Context) (table.State, error) {
	have, err := k.Read(ctx)
	return have.State, err
}

// ReadCounts is Read.
func (k *Fake) ReadCounts(ctx context.Context) (table.Have, error) { return k.Read(ctx) }

// Do performs the steps in order and returns one error slot for each. After a
// failed step it continues with the next one.
func (k *Fake) Do(ctx context.Context, steps []table.Step) []error {
	errs := make([]error, len(steps))
	k.mu.Lock()
	defer k.mu.Unlock()
	for i, s := range steps {
		err := ctx.Err()
		if err == nil {
			err = s.Validate()
		}
		if err == nil && k.fail != nil {
			err = k.fail(s)
		}
		if err == nil {
			err = k.do(s)
		}
		if err != nil {
			errs[i] = fmt.Errorf("%s: %w", s, err)
			continue
		}
		k.steps++
	}
	return errs
}

func (k *Fake) do(s table.Step) error {
	key := s.Service.ServiceKey
	e, ok := k.state[key]
	if s.Op == table.AddService {
		if ok {
			return table.ErrExist
		}
		e.Reals = map[netip.AddrPort]table.Real{}
		return k.setService(e, s.Service)
	}
	if !ok {
		return table.ErrNoService
	}
	switch s.Op {
	case table.EditService:
		return k.setService(e, s.Service)
	case table.DeleteService:
		for a := range e.Reals {
			delete(k.counters, table.Pair{Service: key, Real: a})
		}
		delete(k.counters, table.Pair{Service: key})
		delete(k.state, key)
		delete(k.hashed, key)
		return nil
	}
	return k.doReal(e, s)
}

func (k *Fake) setService(e table.Entry, s table.Service) error {
	if !k.knows(s.Scheduler, table.Schedulers...) && s.Scheduler != "none" || s.PE != "" && !k.knows(s.PE, "sip") {
		return table.ErrScheduler
	}
	e.Service = s.Normal()
	k.state[s.ServiceKey] = e
	return nil
}

func (k *Fake) knows(module string, all ...string) bool {
	return slices.Contains(all, module) && !k.lacking[module]
}

func (k *Fake) doReal(e table.Entry, s table.Step) error {
	r := s.Real.Normal()
	old, ok := e.Reals[r.Addr]
	if s.Op == table.AddReal {
		if ok {
			return table.ErrExist
		}
		if a := r.Addr.Addr(); a.Is6() && a.IsLinkLocalUnicast() {
			return table.ErrInvalid
		}
		e.Reals[r.Addr] = r
		k.hashed[s.Service.ServiceKey] = append(k.hashed[s.Service.ServiceKey], table.Hashed{Addr: r.Addr, Weight: r.Weight})
		return nil
	}
	if !ok {
		return table.ErrNoReal
	}
	list := k.hashed[s.Service.ServiceKey]
	i := slices.IndexFunc(list, func(h table.Hashed) bool { return h.Addr == r.Addr })
	switch s.Op {
	case table.EditReal:
		e.Reals[r.Addr] = r
		if r.Weight > 0 {
			list[i].Weight = r.Weight
		}
	case table.DeleteReal:
		k.hashed[s.Service.ServiceKey] = slices.Delete(list, i, i+1)
		delete(e.Reals, old.Addr)
		delete(k.counters, s.Pair())
	}
	return nil
}
