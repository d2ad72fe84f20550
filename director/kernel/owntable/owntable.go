// Package owntable keeps frequent reads of the kernel's table cheap beside a program with many virtual services, such as
// kube-proxy.
package owntable

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	fewOthers     = 20 // so many virtual services of other programs are simply read along
	wholeInterval = 10 * time.Minute
)

// Selection is the virtual services that are read in place of the whole table, for a while. Of other programs, it has
// those on our addresses and those with a firewall mark, because the directors exchange their connections.
type Selection struct {
	Omitted int // the number of the other virtual services

	keys    map[table.ServiceKey]bool
	cfg     *config.Config
	expires time.Time
}

// Select returns nil if the whole table is about as cheap. owned are further virtual services of this director.
func Select(whole table.State, cfg *config.Config, owned map[table.ServiceKey]bool) *Selection {
	if len(whole) <= 2*len(cfg.Virtuals)+fewOthers { // a virtual service alone costs twice as much
		return nil
	}
	keys, addrs := map[table.ServiceKey]bool{}, map[netip.Addr]bool{}
	maps.Copy(keys, owned)
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		keys[v.Service.ServiceKey] = true
		for _, addr := range v.VIPs() {
			addrs[addr] = true
		}
	}
	for _, v := range cfg.VIPs {
		addrs[v.Address.Addr()] = true
	}
	omitted := 0
	for key := range whole {
		if keys[key] || key.FWMark != 0 || addrs[key.Addr.Addr()] {
			keys[key] = true
		} else {
			omitted++
		}
	}
	if omitted <= len(keys)+fewOthers {
		return nil
	}
	return &Selection{Omitted: omitted, keys: keys, cfg: cfg, expires: time.Now().Add(wholeInterval)}
}

// ValidFor reports whether s, which may be nil, can still be used. The arguments are those that Select would get now.
func (s *Selection) ValidFor(cfg *config.Config, owned map[table.ServiceKey]bool) bool {
	if s == nil || s.cfg != cfg || time.Now().After(s.expires) {
		return false
	}
	for key := range owned {
		if !s.keys[key] {
			return false
		}
	}
	return true
}

// Read reads the selected virtual services.
func (s *Selection) Read(ctx context.Context, kernel table.Kernel) (table.Have, error) {
	if len(s.keys) == 0 { // that would read all
		return table.Have{}, nil
	}
	return kernel.Read(ctx, slices.Collect(maps.Keys(s.keys))...)
}

// View is a kernel for those who only watch the counters.
type View struct {
	table.Kernel
	Config func() *config.Config

	selection atomic.Pointer[Selection]
}

// Read may return a Selection in place of the whole table.
func (v *View) Read(ctx context.Context, only ...table.ServiceKey) (table.Have, error) {
	if len(only) > 0 {
		return v.Kernel.Read(ctx, only...)
	}
	return v.readOwn(ctx, func(ctx context.Context) (table.Have, error) { return v.Kernel.Read(ctx) })
}

// ReadCounts may return a Selection, too.
func (v *View) ReadCounts(ctx context.Context) (table.Have, error) {
	return v.readOwn(ctx, v.Kernel.ReadCounts)
}

func (v *View) readOwn(ctx context.Context, readAll func(context.Context) (table.Have, error)) (table.Have, error) {
	cfg := v.Config()
	if s := v.selection.Load(); s.ValidFor(cfg, nil) {
		return s.Read(ctx, v.Kernel)
	}
	have, err := readAll(ctx)
	v.selection.Store(Select(have.State, cfg, nil))
	return have, err
}
