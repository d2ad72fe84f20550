package reconcile

import (
	"context"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/director/table"
)

// Timeouts of established TCP connections, in seconds.
const (
	linuxTimeout = 15 * 60
	idleTimeout  = uint32(config.IdleTimeout / time.Second)
)

// TimeoutRecord tells ipvsd's default for databases from the same value of an operator, also after a restart.
type TimeoutRecord struct {
	Raised bool `json:"tcp_raised"`
}

// ReadTimeoutRecord returns the record in a state directory. If it is unreadable, the kernel's timeout counts as the operator's.
func ReadTimeoutRecord(dir string) TimeoutRecord {
	record, _ := state.Load[TimeoutRecord](state.Timeouts, dir)
	return record
}

// Next returns the timeouts for a kernel that has these, and the record for them. foreign is the number of virtual
// services of other programs, which share the timeouts. A value from ipvsadm --set stays unless the file has one.
func (r TimeoutRecord) Next(cfg *config.Config, have table.Timeouts, foreign int) (want table.Timeouts, next TimeoutRecord) {
	if have == (table.Timeouts{}) { // a kernel without IPVS
		return have, r
	}
	want = cfg.IPVS.Timeouts()
	isDefault := have.TCP == linuxTimeout || r.Raised && have.TCP == idleTimeout
	switch {
	case want.TCP != 0 || !isDefault:
	case foreign == 0 && cfg.OnlyIdleClients():
		want.TCP = idleTimeout
		next.Raised = true
	default:
		want.TCP = linuxTimeout
	}
	return want.Or(have), next
}

// SetTimeouts gives the kernel the timeouts for a configuration.
func (rc *Reconciler) SetTimeouts(ctx context.Context, cfg *config.Config) error {
	if cfg.IPVS == (config.IPVS{}) && !rc.timeouts.Raised && !cfg.OnlyIdleClients() {
		return nil
	}
	have, err := rc.kernel.Timeouts(ctx)
	if err != nil {
		return err
	}
	want, record := rc.timeouts.Next(cfg, have, rc.Foreign)
	if want != have {
		if err := rc.kernel.SetTimeouts(ctx, want); err != nil {
			return err
		}
		rc.log.Info("IPVS connection timeouts set", "old", have, "new", want)
	}
	if record != rc.timeouts {
		rc.timeouts = record
		_ = state.Timeouts.Save(&rc.timeoutsDisk, rc.stateDir, state.JSON(record, ""))
	}
	return nil
}
