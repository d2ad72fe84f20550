package director

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/internal/locate"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/snat"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// reconciler changes the kernel's table and its rules for source NAT to the desired state.
type reconciler struct {
	kernel     table.Kernel
	setSNAT    func([]snat.Rule) (changed bool, err error)
	sysctlRoot string
	log        *slog.Logger

	owned       *createdServices
	programmed  table.State              // as last programmed, without the services in which a step failed
	hashed      table.State              // see table.RecordWeights
	lastWeights locate.LastWeights       // of all services with mh, for FindClient
	leaving     map[table.Pair]time.Time // deadlines of the real servers that left the configuration
	retained    int                      // number of real servers that the last round kept although the configuration lacks them
	foreign     int                      // number of virtual services of other programs, as of the last full round
	hashTables  uint64                   // as of the last full round; see table.SumHashed

	colocation colocation // as of the last full round; a change of the groups causes one
	adjusted   adjustments

	snat    []snat.Rule // as last applied
	hasSNAT bool        // the kernel may have rules of ours
}

func newReconciler(kernel table.Kernel, setSNAT func([]snat.Rule) (bool, error), sysctlRoot string, log *slog.Logger) *reconciler {
	return &reconciler{
		kernel: kernel, setSNAT: setSNAT, sysctlRoot: sysctlRoot, log: log, hasSNAT: snat.MayExist(sysctlRoot),
		programmed: table.State{}, hashed: table.State{}, lastWeights: locate.LastWeights{}, leaving: map[table.Pair]time.Time{},
		adjusted: adjustments{},
	}
}

// target is the input of the reconciler: a desired state, and what it was computed from.
type target struct {
	run       running
	want      DesiredState
	overrides override.Effects
	zeros     map[table.ServiceKey]map[netip.AddrPort]bool // see manualZeros
}

// applied is what the reconciler has found and done.
type applied struct {
	before       table.State       // the virtual services that it compared, as last programmed
	drift        []table.Deviation // from before, by other programs
	steps        []table.Step      // those that succeeded
	began, ended time.Time
}

// reconcileAll changes the whole table, which is have.
func (rc *reconciler) reconcileAll(ctx context.Context, t target, have table.Have) (applied, error) {
	clear(rc.adjusted)
	want, retained := rc.prepare(t, have)
	maps.DeleteFunc(rc.leaving, func(p table.Pair, _ time.Time) bool { return !retained[p] })
	rc.foreign = 0
	for key := range have.State {
		if !rc.owned.has(key) {
			rc.foreign++
		}
	}
	shared := table.State{} // the sum must stay that of earlier versions
	for key, e := range want {
		if t.run.virtuals[key].HeldByAll {
			shared[key] = e
		}
	}
	rc.hashTables = table.SumHashed(table.RecallWeights(have.State, rc.hashed), shared)

	before := rc.programmed
	rc.programmed = want // apply removes the services in which a step fails
	a, err := rc.apply(ctx, t.run.cfg, before, have.State, want)
	if err == nil {
		err = rc.setTimeouts(ctx, t.run.cfg.IPVS.Timeouts())
	}
	if err == nil { // services that are neither in the configuration nor in the kernel are no longer ours
		rc.saveOwned(keysOf(want))
	}
	return a, err
}

// reconcileServices changes only the virtual services in t, which the kernel has as in have.
func (rc *reconciler) reconcileServices(ctx context.Context, t target, have table.Have) (applied, error) {
	want, _ := rc.prepare(t, have)
	return rc.apply(ctx, t.run.cfg, subset(rc.programmed, slices.Collect(maps.Keys(want))), have.State, want)
}

// prepare records the virtual services of t as ours. It returns them as the kernel of this director needs
// them, and the real servers among them that stay although t lacks them.
func (rc *reconciler) prepare(t target, have table.Have) (table.State, map[table.Pair]bool) {
	owned := keysOf(t.want.State)
	maps.Copy(owned, rc.owned.owned)
	rc.saveOwned(owned)
	want, retained := Retain(t.want, have, rc.owned.has, func(p table.Pair) bool { return rc.mayDrain(t.run, p) })
	rc.retained = len(retained)
	rc.adjust(t, want)
	return want, retained
}

// apply carries out the steps from have to want.
func (rc *reconciler) apply(ctx context.Context, cfg *config.Config, before, have, want table.State) (applied, error) {
	a := applied{before: before, drift: table.Drift(before, have), began: time.Now()}
	recalled := table.RecallWeights(have, rc.hashed)
	steps := table.Plan(recalled, want, rc.owned.has)
	restore := rc.keepConnections(cfg, steps)
	done, failed := table.Execute(ctx, have, steps, rc.kernel.Do)
	restore()
	a.steps, a.ended = done, time.Now()
	table.RecordWeights(rc.hashed, recalled, want, done)
	rc.lastWeights.Record(have, want, done)
	maps.Copy(rc.programmed, want)
	for _, f := range failed {
		delete(rc.programmed, f.Step.Service.ServiceKey)
		if errors.Is(f.Err, table.ErrReloaded) {
			return a, f.Err
		}
	}
	if len(failed) > 0 {
		return a, fmt.Errorf("%s of %d failed: %s", table.Count(len(failed), "step"), len(steps), failureText(failed))
	}
	return a, nil
}

// accept takes a weight that another program has set as programmed, so that it is no drift.
func (rc *reconciler) accept(p table.Pair, weight uint32) {
	e := rc.programmed[p.Service]
	if real, ok := e.Reals[p.Real]; ok {
		real.Weight, e.Reals = weight, maps.Clone(e.Reals)
		e.Reals[p.Real] = real
		rc.programmed[p.Service] = e
	}
}

// removeAll deletes our virtual services from the kernel, except for those that stay.
func (rc *reconciler) removeAll(ctx context.Context, stays func(table.ServiceKey) bool) (applied, []table.Failure, error) {
	have, err := rc.kernel.Read(ctx)
	if err != nil {
		return applied{}, nil, readError(err)
	}
	goes := func(key table.ServiceKey) bool { return rc.owned.has(key) && !stays(key) }
	done, failed := table.Execute(ctx, have.State, table.Plan(have.State, table.State{}, goes), rc.kernel.Do)
	return applied{before: rc.programmed, steps: done, ended: time.Now()}, failed, nil
}

func keysOf(s table.State) map[table.ServiceKey]bool {
	keys := make(map[table.ServiceKey]bool, len(s))
	for key := range s {
		keys[key] = true
	}
	return keys
}

// loadOwned reads which virtual services earlier processes have created.
func (rc *reconciler) loadOwned(stateDir string, disk *worker.Task) {
	var err error
	if rc.owned, err = readCreatedServices(stateDir); err != nil {
		rc.log.Warn("record of own virtual services unreadable, only those in the configuration are managed", "err", err)
	}
	rc.owned.disk = disk
	if rc.owned.unknown > 0 {
		rc.log.Warn("record of own virtual services has unreadable entries, possibly of a later version; they stay in the kernel",
			"services", rc.owned.unknown)
	}
}

// disown records that only the virtual services that stay are ours.
func (rc *reconciler) disown(stays func(table.ServiceKey) bool) error {
	left := keysOf(rc.programmed)
	maps.DeleteFunc(left, func(key table.ServiceKey, _ bool) bool { return !stays(key) })
	return rc.owned.set(left)
}

// saveOwned records which virtual services are ours. An error is only logged, once, because
// traffic comes first: without the file, only a service that leaves the configuration while
// no director runs could stay in the kernel.
func (rc *reconciler) saveOwned(keys map[table.ServiceKey]bool) {
	logged := rc.owned.unsaved
	if err := rc.owned.set(keys); err != nil && !logged {
		rc.log.Warn("saving the record of own virtual services failed", "err", err)
	}
}

// keepConnections prepares the kernel for steps that delete a real server and add it
// again at once, see table.Readds. The caller must call restore after them.
func (rc *reconciler) keepConnections(cfg *config.Config, steps []table.Step) (restore func()) {
	const expire host.Sysctl = "net/ipv4/vs/expire_nodest_conn"
	if !table.Readds(steps) || !cfg.Sysctl.Manage {
		return func() {}
	}
	old, err := expire.Get(rc.sysctlRoot)
	if err == nil {
		err = expire.Set(rc.sysctlRoot, "0")
	}
	if err != nil {
		rc.log.Warn("connections may break while real servers are put into the order of all directors", "err", err)
		return func() {}
	}
	return func() {
		if err := expire.Set(rc.sysctlRoot, old); err != nil {
			rc.log.Warn("sysctl not restored", "key", expire.String(), "new", old, "err", err)
		}
	}
}

func (rc *reconciler) setTimeouts(ctx context.Context, want table.Timeouts) error {
	if want == (table.Timeouts{}) {
		return nil
	}
	have, err := rc.kernel.Timeouts(ctx)
	if err != nil || want.Or(have) == have || have == (table.Timeouts{}) { // the last: a kernel without IPVS
		return err
	}
	if err := rc.kernel.SetTimeouts(ctx, want.Or(have)); err != nil {
		return err
	}
	rc.log.Info("timeouts of connections set", "old", have, "new", want.Or(have))
	return nil
}

// readServices reads the virtual services in want from the kernel.
func (rc *reconciler) readServices(ctx context.Context, want table.State) (table.Have, error) {
	have, err := rc.kernel.Read(ctx, slices.Collect(maps.Keys(want))...)
	return have, readError(err)
}

// readAll reads the whole table without counters.
func (rc *reconciler) readAll(ctx context.Context) (table.Have, error) {
	state, err := rc.kernel.ReadState(ctx)
	return table.Have{State: state}, readError(err)
}

// withCounters reads the counters of the services with a real server that is unwanted or drains. Only such real servers
// may have connections to finish.
func (rc *reconciler) withCounters(ctx context.Context, state, want table.State, drains func(table.Pair) bool) (table.Have, error) {
	var keys []table.ServiceKey
	for key, held := range state {
		if _, ok := want[key]; !ok && !rc.owned.has(key) {
			continue // not created by ipvsd
		}
		for addr := range held.Reals {
			_, wanted := want[key].Reals[addr]
			if !wanted || drains(table.Pair{Service: key, Real: addr}) {
				keys = append(keys, key)
				break
			}
		}
	}
	if keys == nil {
		return table.Have{State: state}, nil
	}
	have, err := rc.kernel.Read(ctx, keys...)
	have.State = state
	return have, readError(err)
}

func readError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("read the kernel's table: %w", err)
}

// applySNAT gives the kernel the nftables rules that the configuration needs.
func (rc *reconciler) applySNAT(rules []snat.Rule) error {
	if rc.setSNAT == nil || len(rules) == 0 && !rc.hasSNAT {
		return nil
	}
	rc.hasSNAT = true // even after an error there may be rules
	changed, err := rc.setSNAT(rules)
	if err != nil {
		return fmt.Errorf("snat: %w", err)
	}
	switch {
	case changed && len(rules) > 0 && slices.Equal(rules, rc.snat):
		rc.log.Warn("nftables rules for snat restored, another program changed them", "rules", len(rules))
	case changed:
		rc.log.Info("nftables rules for snat replaced", "rules", len(rules))
	}
	rc.snat, rc.hasSNAT = rules, len(rules) > 0
	return nil
}
