package reload

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/reload/gate"
)

const (
	holderGap  = 5 * time.Second  // for which an address may lack a holder; a failover is shorter
	cutShows   = 5 * time.Second  // by then, a standby whose checks fail knows whether it is cut off
	cutLingers = 15 * time.Second // a check can still fail for so long after the network has returned
	judgeAgain = 15 * time.Second // how often a director that hears no other one tries the previous file
)

// blame remembers what a director has seen during a trial. All directors follow the rollback of one, so a director must not
// blame the file for the loss of its own network.
type blame struct {
	failing map[string]time.Time // since when each of trial.Served has failed
	cutOff  time.Time            // when the director last lacked contact with a holder
	judged  time.Time            // when the previous file last proved no better
	excused time.Time            // until then no failure counts, because the checks have to recover from a cut
}

// failure says what the file on trial has stopped, or returns "".
func (r *Reloader) failure(ctx context.Context) string {
	if len(r.trial.Served) == 0 || r.o.Farm == nil {
		return ""
	}
	var role Role
	if r.trial.Change != "" { // nobody follows the rollback of any other trial
		role = r.o.Farm.Role()
	}
	troubles := r.o.Farm.Troubles()
	failed := r.blame.failed(r.trial.Served, troubles, role)
	if len(failed) == 0 {
		return ""
	}
	if role.Alone && r.isCutOff(ctx, failed, role) {
		r.blame.excused = time.Now().Add(recoveryTime(r.running))
	}
	if time.Now().Before(r.blame.excused) {
		return ""
	}
	return troubles[failed[0]]
}

// failed returns those of the watched virtual services and addresses whose failure counts.
func (b *blame) failed(watched []string, troubles map[string]string, role Role) (keys []string) {
	now := time.Now()
	if role.Alone || role.NoHolder {
		b.cutOff = now
	}
	before := b.failing
	b.failing = map[string]time.Time{}
	for _, key := range watched {
		if troubles[key] == "" {
			continue
		}
		since, ok := before[key]
		if !ok {
			since = now
		}
		b.failing[key] = since
		counts := true
		switch {
		case isAddress(key):
			counts = now.Sub(since) >= holderGap
		case role.Standby[key]:
			counts = now.Sub(since) >= cutShows && since.Sub(b.cutOff) > cutLingers
		}
		if counts {
			keys = append(keys, key)
		}
	}
	return keys
}

// reloaded gives the addresses new time to find a holder, and ends the excuse of the file that ran until now.
func (b *blame) reloaded() {
	maps.DeleteFunc(b.failing, func(key string, _ time.Time) bool { return isAddress(key) })
	b.judged, b.excused = time.Time{}, time.Time{}
}

// isCutOff reports whether a director that hears no other one has lost its network. The others may be dead instead, so
// it takes evidence: the file can't have caused the loss, and the previous file would fail in the same way.
func (r *Reloader) isCutOff(ctx context.Context, failed []string, role Role) bool {
	if time.Since(r.blame.judged) < judgeAgain {
		return true
	}
	previous, err := r.previous()
	if err != nil || !gate.KeepsNetwork(previous, r.running) {
		return false
	}
	services := slices.DeleteFunc(slices.Clone(failed), isAddress)
	if len(services) > 0 && !gate.KeepsRoutes(previous, r.running) {
		return false // it holds an address, whose routes may be the cause
	}
	if role.NoWitness { // the previous file would leave the addresses without a holder, too
		failed = services
	}
	if len(failed) == 0 {
		return true
	}
	v, _ := r.judge(ctx, previous, gate.Question{Needs: failed, All: true, Rollback: true}) // without a verdict, nothing is at stake
	helps := slices.ContainsFunc(failed, func(key string) bool { return !slices.Contains(v.Stakes, key) })
	if helps && r.stop.Err() == nil && r.o.Farm.Role().Alone { // otherwise the network may have returned during the checks
		return false
	}
	r.blame.judged = time.Now()
	return true
}
