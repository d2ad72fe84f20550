package director

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/snat"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// errReadTable means that the kernel's table could not be read, so that no step
// was carried out.
var errReadTable = errors.New("read the kernel's table")

// reconciler changes the kernel's table to the desired state.
type reconciler struct {
	*state
	recorder *recorder
	owned    *createdServices
	leaving  map[table.Pair]time.Time // deadlines of the real servers that left the configuration
	retained int                      // number of real servers that the last round kept although the configuration lacks them

	colocation colocation   // as of the last full round; a change of the groups causes one
	done       []table.Step // carried out since the loop last woke
	hashTables uint64       // as of the last full round; see table.SumHashed
	hashed     table.State  // see table.RecordWeights
	drained    []table.Pair // see override.Manager.CheckDrains

	snat    []snat.Rule // as last applied
	hasSNAT bool        // the kernel may have rules of ours
}

// reconcile changes the kernel's table to the desired state: the virtual
// services in keys, or the whole table if keys is nil.
func (rc *reconciler) reconcile(ctx context.Context, wanted DesiredState, keys []table.ServiceKey) error {
	have, err := rc.read(ctx, wanted.State, keys)
	if err != nil {
		return fmt.Errorf("%w: %w", errReadTable, err)
	}
	expect := rc.programmed
	if keys != nil {
		expect = subset(expect, keys)
	}
	repairs := rc.drift(expect, have.State)
	if keys == nil {
		rc.drained = rc.overrides.CheckDrains(have, rc.want.State, rc.opts.Cluster, time.Now())
	}

	owned := maps.Clone(rc.owned.owned)
	for key := range wanted.State {
		owned[key] = true
	}
	ours := func(k table.ServiceKey) bool { return owned[k] }
	want, retained := Retain(wanted, have, ours, rc.mayDrain)
	if keys == nil {
		maps.DeleteFunc(rc.leaving, func(p table.Pair, _ time.Time) bool { return !retained[p] })
		rc.kernel.Foreign = 0
		for key := range have.State {
			if !owned[key] {
				rc.kernel.Foreign++
			}
		}
	}
	if rc.opts.Cluster != nil {
		if keys == nil {
			own, _ := rc.opts.OwnAddresses() // none before the network is up
			rc.colocation = newColocation(rc.opts.Cluster.Roles(), own)
		}
		rc.colocate(want)
	}
	rc.retained = len(retained)
	rc.kernel.Leaving = len(rc.leaving)
	rc.saveOwned(owned)

	recalled := table.RecallWeights(have.State, rc.hashed)
	if keys == nil {
		shared := maps.Clone(want) // the sum must stay that of earlier versions
		maps.DeleteFunc(shared, func(k table.ServiceKey, _ table.Entry) bool { return !rc.virtuals[k].HeldByAll })
		rc.hashTables = table.SumHashed(recalled, shared)
	}
	steps := table.Plan(recalled, want, ours)
	restore := rc.keepConnections(steps)
	done, failed := table.Execute(ctx, have.State, steps, rc.opts.Kernel.Do)
	restore()
	table.RecordWeights(rc.hashed, recalled, want, done)
	rc.recorder.logSteps(done, repairs, time.Now())
	rc.done = append(rc.done, done...)
	rc.recorder.add(rc.overrides.Expired(done, have, rc.opts.Cluster, time.Now())...)
	for key := range expect {
		delete(rc.programmed, key)
	}
	maps.Copy(rc.programmed, want)
	for _, f := range failed {
		delete(rc.programmed, f.Step.Service.ServiceKey)
		if errors.Is(f.Err, table.ErrReloaded) {
			return f.Err
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("%s of %d failed: %s", table.Count(len(failed), "step"), len(steps), failureText(failed))
	}
	if keys == nil {
		if err := rc.setTimeouts(ctx); err != nil {
			return err
		}
		// Services that are neither in the configuration nor in the kernel are
		// no longer ours.
		rest := make(map[table.ServiceKey]bool, len(want))
		for key := range want {
			rest[key] = true
		}
		rc.saveOwned(rest)
	}
	return nil
}

// saveOwned records which virtual services are ours. An error is only logged, once, because
// traffic comes first: without the file, only a service that leaves the configuration while
// no director runs could stay in the kernel.
func (rc *reconciler) saveOwned(keys map[table.ServiceKey]bool) {
	logged := rc.owned.unsaved
	if err := rc.owned.set(keys); err != nil && !logged {
		rc.opts.Log.Warn("saving the record of own virtual services failed", "err", err)
	}
}

// keepConnections prepares the kernel for steps that delete a real server and add it
// again at once, see table.Readds. The caller must call restore after them.
func (rc *reconciler) keepConnections(steps []table.Step) (restore func()) {
	const expire host.Sysctl = "net/ipv4/vs/expire_nodest_conn"
	if !table.Readds(steps) || !rc.cfg.Sysctl.Manage {
		return func() {}
	}
	old, err := expire.Get(rc.opts.SysctlRoot)
	if err == nil {
		err = expire.Set(rc.opts.SysctlRoot, "0")
	}
	if err != nil {
		rc.opts.Log.Warn("connections may break while real servers are put into the order of all directors", "err", err)
		return func() {}
	}
	return func() {
		if err := expire.Set(rc.opts.SysctlRoot, old); err != nil {
			rc.opts.Log.Warn("sysctl not restored", "key", expire.String(), "new", old, "err", err)
		}
	}
}

func (rc *reconciler) setTimeouts(ctx context.Context) error {
	want := rc.cfg.IPVS.Timeouts()
	if want == (table.Timeouts{}) {
		return nil
	}
	have, err := rc.opts.Kernel.Timeouts(ctx)
	if err != nil || want.Or(have) == have || have == (table.Timeouts{}) { // the last: a kernel without IPVS
		return err
	}
	if err := rc.opts.Kernel.SetTimeouts(ctx, want.Or(have)); err != nil {
		return err
	}
	rc.opts.Log.Info("timeouts of connections set", "old", have, "new", want.Or(have))
	return nil
}

// read returns what a round compares: the virtual services in keys, or the
// whole table if keys is nil. For the whole table, it reads counters only for
// services with a real server that is unwanted or drains, because only such
// real servers may have connections to finish.
func (rc *reconciler) read(ctx context.Context, want table.State, keys []table.ServiceKey) (table.Have, error) {
	if keys != nil {
		return rc.opts.Kernel.Read(ctx, keys...)
	}
	state, err := rc.opts.Kernel.ReadState(ctx)
	if err != nil {
		return table.Have{}, err
	}
	for key, held := range state {
		if _, ok := want[key]; !ok && !rc.owned.has(key) {
			continue // not created by ipvsd
		}
		for addr := range held.Reals {
			_, wanted := want[key].Reals[addr]
			if !wanted || rc.overrides.IsDraining(table.Pair{Service: key, Real: addr}) {
				keys = append(keys, key)
				break
			}
		}
	}
	if keys == nil {
		return table.Have{State: state}, nil
	}
	have, err := rc.opts.Kernel.Read(ctx, keys...)
	have.State = state
	return have, err
}

// repairs is the prefix of the reason for a step that reverts a change that
// ipvsd did not make.
const repairs = "repair: "

// drift records and counts the differences between the kernel's table and what
// we last programmed. It returns the reason for each repair.
func (rc *reconciler) drift(expect, have table.State) map[table.Pair]string {
	reasons := map[table.Pair]string{}
	maps.DeleteFunc(rc.recorder.drifted, func(_ table.Pair, at time.Time) bool { return time.Since(at) >= driftLogInterval })
	for _, d := range table.Drift(expect, have) {
		rc.kernel.Drifts[string(d.Kind)]++
		reasons[d.Pair] = repairs + string(d.Kind)
		rc.recorder.recordDrift(d)
	}
	return reasons
}

// applySNAT gives the kernel the nftables rules that the configuration needs.
func (rc *reconciler) applySNAT(rules []snat.Rule) error {
	if rc.opts.SNAT == nil || len(rules) == 0 && !rc.hasSNAT {
		return nil
	}
	rc.hasSNAT = true // even after an error there may be rules
	changed, err := rc.opts.SNAT(rules)
	if err != nil {
		return fmt.Errorf("snat: %w", err)
	}
	switch {
	case changed && len(rules) > 0 && slices.Equal(rules, rc.snat):
		rc.opts.Log.Warn("nftables rules for snat restored, another program changed them", "rules", len(rules))
	case changed:
		rc.opts.Log.Info("nftables rules for snat replaced", "rules", len(rules))
	}
	rc.snat, rc.hasSNAT = rules, len(rules) > 0
	return nil
}
