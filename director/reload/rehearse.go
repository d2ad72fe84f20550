package reload

import (
	"context"
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
)

// Farm says what a file does to clients.
type Farm interface {
	// Rehearse runs the checks that cfg changes, and returns why it would take a virtual service down.
	Rehearse(ctx context.Context, cfg *config.Config) (tried bool, _ error)
	// Troubles has each virtual service whose state is known, with why its clients aren't served, or "".
	Troubles() map[string]string
}

// Timeout is how long a reload may take, such as one that waits for DNS or checks. It is less than TimeoutStartSec of the unit.
const Timeout = 45 * time.Second

// rehearse returns why cfg must not replace the running configuration.
func (r *Reloader) rehearse(ctx context.Context, cfg *config.Config, force bool) error {
	if force || r.o.Farm == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.stop, cancel)()
	onDisk := r.watch.content()
	tried, err := r.o.Farm.Rehearse(ctx, cfg)
	if tried && err == nil && r.watch.content() != onDisk {
		return fmt.Errorf("%s was changed again while its checks were tried; load it once more", r.o.File)
	}
	return err
}

// served returns the virtual services whose clients are served now.
func (r *Reloader) served() (services []string) {
	if r.o.Farm == nil {
		return nil
	}
	for service, trouble := range r.o.Farm.Troubles() {
		if trouble == "" {
			services = append(services, service)
		}
	}
	return services
}

// watchTrial ends the trial at its deadline, or when a virtual service fails that served before.
func (r *Reloader) watchTrial(ctx context.Context) {
	if !time.Now().Before(r.trial.Deadline) {
		r.o.Log.Warn("configuration not confirmed in time, rolling back", "by", r.trial.By)
		_ = r.restore(ctx, "the file was not confirmed in time")
		return
	}
	if len(r.trial.Served) == 0 || r.o.Farm == nil {
		return
	}
	troubles := r.o.Farm.Troubles()
	for _, service := range r.trial.Served {
		if trouble := troubles[service]; trouble != "" {
			r.o.Log.Error("a virtual service fails with the file on trial, rolling back", "by", r.trial.By, "reason", trouble)
			_ = r.restore(ctx, "the trial failed: "+trouble)
			return
		}
	}
}
