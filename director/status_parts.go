package director

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// StatusOf returns a part of the status. It reads only the virtual services of that part from the kernel.
func (d *Director) StatusOf(ctx context.Context, part status.Part) status.Status {
	v := d.snapshot.Load()
	services := map[table.ServiceKey]bool{}
	for _, name := range part.Virtuals {
		named, err := config.FindVirtuals(v.Config, name)
		if err != nil && !errors.Is(err, config.ErrNoVirtual) {
			return d.Status(ctx) // the caller must see that the name is ambiguous
		}
		for _, virtual := range named {
			services[virtual.Service.ServiceKey] = true
		}
	}
	pairs := override.OnMachines(v.Config, part.Reals)
	maps.Copy(services, facts.ServicesOf(pairs))
	s := d.statusOfReals(ctx, v, services, pairs)
	if part.Director {
		own := d.ownStatus(v, nil, table.Have{}, nil)
		s.Addresses, s.Cluster = own.Addresses, own.Cluster
	}
	return s
}

// statusOfPairs returns a status with only these real servers, also those that are leaving.
func (d *Director) statusOfPairs(ctx context.Context, pairs []table.Pair) status.Status {
	return d.statusOfReals(ctx, d.snapshot.Load(), facts.ServicesOf(pairs), pairs)
}

// statusOfReals returns the names of some virtual services, and those of their real servers that are in pairs.
func (d *Director) statusOfReals(
	ctx context.Context, v *view, services map[table.ServiceKey]bool, pairs []table.Pair,
) status.Status {
	s := status.Status{PID: os.Getpid(), Config: d.configStatus(v), Kernel: v.kernel}
	have, err := d.readServices(ctx, services)
	if err != nil {
		s.Kernel.ReadError = err.Error()
	}
	have.State = onlyReals(have.State, pairs)
	wanted := map[table.Pair]bool{}
	for _, p := range pairs {
		wanted[p] = true
	}
	now := time.Now()
	for _, virtual := range v.virtualsOf(services) {
		all := virtual.Reals
		virtual.Reals = nil
		for i := range all {
			if wanted[table.Pair{Service: virtual.Service.ServiceKey, Real: all[i].Addr}] {
				virtual.Reals = append(virtual.Reals, all[i])
			}
		}
		some := v.Virtual(virtual, have, now) // its other fields would need all real servers
		s.Virtuals = append(s.Virtuals, status.Virtual{Name: some.Name, Service: some.Service, Ports: some.Ports, Reals: some.Reals})
	}
	return s
}

// statusOfServices is like Status, with only some virtual services. It shows whose clients fail on any director.
func (d *Director) statusOfServices(ctx context.Context, services map[table.ServiceKey]bool) status.Status {
	v := d.snapshot.Load()
	have, err := d.readServices(ctx, services)
	s := d.ownStatus(v, v.virtualsOf(services), have, err)
	if s.Cluster != nil {
		d.problems.AddTo(&s)
	}
	return s
}

// readServices reads some virtual services from the kernel.
func (d *Director) readServices(ctx context.Context, services map[table.ServiceKey]bool) (table.Have, error) {
	if len(services) == 0 { // Read would return the whole table
		return table.Have{}, nil
	}
	return d.opts.Kernel.Read(ctx, slices.Collect(maps.Keys(services))...)
}

// virtualsOf returns some virtual services, in the order of the file.
func (v *view) virtualsOf(services map[table.ServiceKey]bool) (virtuals []config.Virtual) {
	for i := range v.Config.Virtuals {
		if services[v.Config.Virtuals[i].Service.ServiceKey] {
			virtuals = append(virtuals, v.Config.Virtuals[i])
		}
	}
	return virtuals
}

// onlyReals returns a table with those real servers of state that are in pairs.
func onlyReals(state table.State, pairs []table.Pair) table.State {
	some := table.State{}
	for key, entry := range state {
		some[key] = table.Entry{Service: entry.Service, Reals: map[netip.AddrPort]table.Real{}}
	}
	for _, p := range pairs {
		if real, ok := state[p.Service].Reals[p.Real]; ok {
			some[p.Service].Reals[p.Real] = real
		}
	}
	return some
}
