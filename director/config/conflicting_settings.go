package config

import (
	"net/netip"

	"github.com/ipvsd/ipvsd/director/table"
)

// The functions in this file validate combinations of settings from different
// sections.

// warnIdleHooks warns about hooks that can never run because the file lacks what
// they report.
func warnIdleHooks(r *diagnostics, raw *rawFile, vips []netip.Addr) {
	if len(raw.Virtuals) == 0 {
		r.neverRun(raw.get("hooks"), "the configuration has no [[virtual]]", "real_up", "real_down", "virtual_up", "virtual_down")
	}
	if len(vips) == 0 {
		r.neverRun(raw.get("cluster").get("hooks"), `no director becomes active without a VIP; `+
			`write a [[vip]], with interface = "lo" if clients don't use it`, "active", "standby", "fault")
	}
}

// syncs reports whether the directors synchronize connections.
func (c *Config) syncs() bool { return c.Cluster != nil && c.Cluster.Sync.Enabled }

const otherFamilySynced = "the kernel refuses mixed address families while connection sync is on; write an address of the same family, " +
	"or enabled = false in [cluster.sync]"

// checkRealsInCluster reports real servers of another address family than their virtual
// service. The kernel refuses them while a sync daemon runs (ip_vs_ctl.c), and
// [virtual.discover] ignores them. It also warns about directors that are real servers,
// unless their packets are forwarded by dr (docs/two-servers.md).
func checkRealsInCluster(r *diagnostics, cfg *Config) {
	if cfg.Cluster == nil {
		return
	}
	for _, v := range cfg.Virtuals {
		refused := func(a netip.AddrPort) bool {
			return cfg.syncs() && a.IsValid() && v.Service.Family != 0 && table.FamilyOf(a.Addr()) != v.Service.Family
		}
		if v.Fallback != nil && refused(v.Fallback.Addr) {
			r.errorf(v.Line, "fallback: %s is not %s like the virtual service, "+
				"and %s", v.Fallback.Addr.Addr(), v.Service.Family, otherFamilySynced)
		}
		if v.Discover != nil && cfg.syncs() {
			v.Discover.Family = v.Service.Family
		}
		for _, real := range v.Reals {
			if refused(real.Addr) {
				r.errorf(real.Line, "address: %s is not %s like the virtual service, "+
					"and %s", real.Addr.Addr(), v.Service.Family, otherFamilySynced)
			}
			if real.Forward != table.DR && cfg.Cluster.includes(real.Addr.Addr()) {
				r.warnf(real.Line, "forward: this real server is also a director, and with %q it can't answer clients while it is a standby; write forward = %q", real.Forward, table.DR)
			}
		}
	}
}
