package ability

import (
	"context"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// Busy returns the virtual services that had clients lately, with their names. The kernel lists a connection for minutes
// after its end. Where it doesn't, any client since the virtual service was created counts.
func Busy(cfg *config.Config, have table.Have) map[table.ServiceKey]string {
	listed := map[table.ServiceKey]bool{}
	for pair, c := range have.Reals {
		listed[pair.Service] = listed[pair.Service] || c.Active+c.Inactive > 0
	}
	short := func(timeout time.Duration) bool { return timeout > 0 && timeout < time.Minute }
	busy := map[table.ServiceKey]string{}
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		key, protocol := v.Service.ServiceKey, v.Protocol()
		forgets := v.Service.Flags&table.OnePacket != 0 ||
			protocol != table.UDP && short(cfg.IPVS.TCPFinTimeout) || protocol != table.TCP && short(cfg.IPVS.UDPTimeout)
		if listed[key] || forgets && have.Services[key].Conns > 0 {
			busy[key] = v.Label()
		}
	}
	return busy
}

// findUnused returns the keys of the virtual services that another director's file lacks, and that had no clients lately.
func (k *Keeper) findUnused(ctx context.Context, cfg *config.Config) map[string]bool {
	unused := map[string]bool{}
	for _, g := range cfg.Groups {
		all := k.directors(g.Name)
		for _, other := range all {
			for _, s := range all[k.Name].Services {
				if other.Services != nil && !has(other, s.Key) {
					unused[s.Key] = true
				}
			}
		}
	}
	if len(unused) == 0 || len(cfg.Virtuals) == 0 {
		return nil
	}
	have, err := k.Kernel.Read(ctx)
	if err != nil {
		return nil
	}
	for key := range Busy(cfg, have) {
		delete(unused, key.String())
	}
	return unused
}
