package facts

import (
	"fmt"
	"maps"
	"net/netip"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// DrainedWriters returns the drained writers of the virtual services for TCP whose addresses this director holds.
func (f *Collector) DrainedWriters(run Running, holds func(table.ServiceKey) bool) (drained []table.Pair) {
	for _, v := range run.Exclusive {
		key := v.Service.ServiceKey
		for addr := range f.Last.Of(key).Entry.Reals {
			pair := table.Pair{Service: key, Real: addr}
			if v.MayBeTCP() && holds(key) && f.Reals[pair].IsDrained() {
				drained = append(drained, pair)
			}
		}
	}
	return drained
}

// WithoutHandshakes counts the handshakes of idle writers as inactive, so that their drains end without a next writer, too.
func (f *Collector) WithoutHandshakes(have table.Have) table.Have {
	for pair, r := range f.Reals {
		if c := have.Reals[pair]; r.Idle && c.Active > 0 {
			c.Inactive += c.Active
			c.Active = 0
			have.Reals = maps.Clone(have.Reals)
			have.Reals[pair] = c
		}
	}
	return have
}

// WhyFormer says why a real server is no longer the writer.
func (f *Collector) WhyFormer(run Running, v *config.Virtual, former netip.AddrPort) string {
	pair := table.Pair{Service: v.Service.ServiceKey, Real: former}
	why := "taken out by the configuration or by its agent check"
	if r := f.Reals[pair]; r.IsOverridden() {
		why = r.Override.Why
	} else if s, ok := f.Checker.Status(run.Checks[pair]); ok && !s.Last.OK {
		why = s.Last.Reason
	}
	return fmt.Sprintf("instead of %s: %s", run.Config.RealNames.Label(former), why)
}
