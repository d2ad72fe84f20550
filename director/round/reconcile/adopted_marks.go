package reconcile

import (
	"maps"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/marks"
	"github.com/ipvsd/ipvsd/director/round/decide"
)

// RemoveAdopted deletes each table in Adopted as soon as the configuration's virtual services can take its clients.
// The kernel must have the result of the decision. keepalived's virtual services are then ours, so those that the
// configuration lacks finish their connections and go.
func (rc *Reconciler) RemoveAdopted(cfg *config.Config, d decide.Decision) {
	rc.Adopted = slices.DeleteFunc(rc.Adopted, func(t marks.KeepalivedTable) bool {
		awaitsChecks := func(v config.Virtual) bool { return d.Of(v.Service.ServiceKey).Waiting && t.Marks(v) }
		if slices.ContainsFunc(cfg.Virtuals, awaitsChecks) {
			return false
		}
		if err := t.Delete(); err != nil {
			rc.log.Warn("cannot remove keepalived's firewall marks; ipvsd doctor has the commands", "err", err)
			return true
		}
		owned := maps.Clone(rc.Owned)
		for _, key := range t.Services() {
			owned[key] = true
		}
		rc.saveOwned(owned)
		rc.log.Info("keepalived's firewall marks removed", "table", t.String())
		return true
	})
}
