package member

import (
	"context"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/ipvs/syncd"
	"github.com/ipvsd/ipvsd/director/ipvs/transfer"
	"github.com/ipvsd/ipvsd/director/sysctl"
	"github.com/ipvsd/ipvsd/director/table"
)

// onTransition passes a group's change of state to the handover of new
// connections. It runs in the middle of a failover and must not block.
func (m *Member) onTransition(t core.Transition) {
	phase := transfer.Standby
	switch {
	case t.To == core.Releasing:
		phase = transfer.Releasing
	case t.To == core.Active && t.Reason.Code == core.HandedOver:
		phase = transfer.TakenOver
	case t.To == core.Active:
		phase = transfer.Active
	}
	m.transfer.SetPhase(t.Group, phase)
}

// handoverSettings returns the settings for the handover of new connections,
// those that the kernel has not synchronized yet. It is only active if
// connection synchronization is.
func handoverSettings(cfg *config.Config, want syncd.Want) transfer.Settings {
	s := transfer.Settings{Sync: want, Groups: make(map[string][]netip.Addr)}
	s.SloppyTCP = want != syncd.Want{} && cfg.Sysctl.Manage && len(sysctl.ByRole(cfg)) > 0
	for _, g := range cfg.Groups {
		if g.Holders != config.AllHolders { // such addresses never move
			s.Groups[g.Name] = g.VIPs
		}
	}
	for _, v := range cfg.Virtuals {
		reals := make([]table.Real, 0, len(v.Reals)+1)
		for _, r := range v.Reals {
			reals = append(reals, r.Real)
		}
		if v.Fallback != nil {
			reals = append(reals, *v.Fallback)
		}
		s.Services = append(s.Services, transfer.Service{Key: v.Service.ServiceKey, Reals: reals, Persistence: v.Service.Timeout})
	}
	return s
}

// configureSync passes the running configuration to the sync daemons and the handover.
func (m *Member) configureSync() {
	m.configuring.Lock()
	defer m.configuring.Unlock()
	cfg := m.cfg.Load()
	want := syncWant(cfg)
	m.sync.Set(want)
	m.transfer.Set(handoverSettings(cfg, want))
}

// followSyncInterface looks for the interface again while connections are not synchronized.
// By default it is the one with the listen address, which may appear late or move.
func (m *Member) followSyncInterface(ctx context.Context) error {
	for worker.Sleep(ctx, 2*time.Second) {
		if s := m.sync.Snapshot(); len(s.Problems) > 0 {
			if now := syncWant(m.cfg.Load()); now.Interface != "" && now != s.Want {
				m.configureSync()
			}
		}
	}
	return nil
}

// vipInterfaces returns the interfaces that the configuration names for virtual addresses.
func (m *Member) vipInterfaces() []string {
	cfg := m.cfg.Load()
	names := []string{cfg.Cluster.Interface}
	for _, v := range cfg.VIPs {
		names = append(names, v.Interface)
	}
	return names
}

// RemoveResetFilters removes the filters against TCP resets that a killed standby has
// left. With them, a closed port of a virtual address would not refuse its clients.
func RemoveResetFilters() error { return new(transfer.Linux).BlockResets(nil) }
