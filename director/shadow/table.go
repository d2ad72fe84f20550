// Package shadow lets a director run beside another program that manages the kernel's table, and compares the two.
//   - table.go: the table in memory that the director programs; config.go: what is taken out of its configuration
//   - differences.go: what counts as a difference, and its kind; compare.go: when the tables are compared, and the log
package shadow

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/table"
)

// Table is a table.Kernel in memory. It has no connections, and its counters are 0.
type Table struct {
	changed worker.Signal

	mu       sync.Mutex
	state    table.State // never changed, only replaced
	timeouts table.Timeouts
}

// NewTable returns a table that begins with state.
func NewTable(state table.State) *Table { return &Table{changed: worker.NewSignal(), state: state} }

func (t *Table) current() table.State {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.state
}

func (t *Table) ReadState(context.Context) (table.State, error) { return t.current(), nil }

func (t *Table) ReadCounts(ctx context.Context) (table.Have, error) { return t.Read(ctx) }

func (t *Table) Read(_ context.Context, only ...table.ServiceKey) (table.Have, error) {
	all := t.current()
	if len(only) == 0 {
		return table.Have{State: all}, nil
	}
	some := table.State{}
	for _, key := range only {
		if e, ok := all[key]; ok {
			some[key] = e
		}
	}
	return table.Have{State: some}, nil
}

// Do trusts the steps: they come from a plan for this table, which nobody else changes.
func (t *Table) Do(_ context.Context, steps []table.Step) []error {
	t.mu.Lock()
	defer t.mu.Unlock()
	next, copied := make(table.State, len(t.state)), map[table.ServiceKey]bool{}
	maps.Copy(next, t.state)
	for _, s := range steps {
		key := s.Service.ServiceKey
		e := next[key]
		if !copied[key] || e.Reals == nil {
			reals := make(map[netip.AddrPort]table.Real, len(e.Reals))
			maps.Copy(reals, e.Reals)
			e.Reals, e.Hashed, copied[key] = reals, slices.Clone(e.Hashed), true
		}
		if next[key] = apply(e, s); s.Op == table.DeleteService {
			delete(next, key)
		}
	}
	t.state = next
	t.changed.Set()
	return make([]error, len(steps))
}

func apply(e table.Entry, s table.Step) table.Entry {
	r := s.Real.Normal()
	at := func(h table.Hashed) bool { return h.Addr == r.Addr }
	switch s.Op {
	case table.AddService, table.EditService:
		if e.Service = s.Service.Normal(); !e.Service.Hashes() {
			e.Hashed = nil
		} else if len(e.Hashed) != len(e.Reals) {
			for _, a := range e.Addrs() {
				e.Hashed = append(e.Hashed, table.Hashed{Addr: a, Weight: e.Reals[a].Weight})
			}
		}
	case table.AddReal, table.EditReal:
		e.Reals[r.Addr] = r
		if !e.Service.Hashes() {
			break
		}
		if i := slices.IndexFunc(e.Hashed, at); i >= 0 {
			e.Hashed[i].Weight = r.Weight
		} else {
			e.Hashed = append(e.Hashed, table.Hashed{Addr: r.Addr, Weight: r.Weight})
		}
	case table.DeleteReal:
		delete(e.Reals, r.Addr)
		e.Hashed = slices.DeleteFunc(e.Hashed, at)
	}
	return e
}

func (t *Table) Timeouts(context.Context) (table.Timeouts, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.timeouts, nil
}

func (t *Table) SetTimeouts(_ context.Context, timeouts table.Timeouts) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timeouts = timeouts.Or(t.timeouts)
	return nil
}
