package director

import (
	"context"
	"maps"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/director/clients/locate"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/kernel/counters"
	"github.com/ipvsd/ipvsd/director/kernel/sysctl"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// FindClient searches the kernel's connections for a client, for at most the given time. The loop doesn't wait for the search.
func (d *Director) FindClient(ctx context.Context, client netip.AddrPort, limit time.Duration) (status.Client, error) {
	s := locate.Search{Client: client, Names: map[table.ServiceKey]string{}}
	for _, v := range d.Config().Virtuals {
		s.Names[v.Service.ServiceKey] = v.Name
		if len(v.Marked) > 0 {
			s.Marked = append(s.Marked, &v)
		}
	}
	if len(s.Names) == 0 { // the module ip_vs may not be loaded
		return status.Client{}, nil
	}
	err := d.do(ctx, func(l *loop) { s.LastWeights = maps.Clone(l.reconciler.LastWeights) }, nil)
	if err != nil {
		return status.Client{}, err
	}
	if s.Table, err = d.opts.Kernel.ReadState(ctx); err != nil {
		return status.Client{}, err
	}
	s.ExpireQuiesced = sysctl.IsOn(d.opts.SysctlRoot, sysctl.ExpireSessions)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return s.Run(d.opts.Conns.List(ctx)), nil
}

// ListClients searches the kernel's connections for the busiest clients of real servers, for at most the given time.
func (d *Director) ListClients(ctx context.Context, reals []netip.AddrPort, limit time.Duration) (status.Clients, error) {
	s := locate.Server{Reals: reals, Services: map[table.ServiceKey]table.Service{}}
	for _, v := range d.Config().Virtuals {
		if v.Service.Timeout > 0 {
			s.Services[v.Service.ServiceKey] = v.Service
		}
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	entries := d.opts.Conns.List(ctx)
	if !d.opts.Conns.HasFallback() {
		size, err := counters.ReadSize(ctx, d.opts.Kernel)
		if err != nil {
			return status.Clients{}, err
		}
		entries = conns.Paced(ctx, entries, int(size.Entries))
	}
	return s.Busiest(entries), nil
}
