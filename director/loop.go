package director

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/discovery"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/firewall"
	"github.com/ipvsd/ipvsd/director/internal/liveness"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/snat"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/sysctl"
	"github.com/ipvsd/ipvsd/director/table"
)

// loop is the director's event loop. It passes the results of each part to the next one; the parts don't know
// each other. Only the goroutine of Run uses it.
type loop struct {
	opts           Options
	snapshot       *atomic.Pointer[view] // where the loop publishes its state
	programmedOnce chan struct{}
	disk           *diskTasks

	run          running
	lists        discovery.Lists  // as last merged into the configuration
	refused      []config.Refusal // the discovered real servers that can't be used
	configStatus status.Config
	kernelStatus status.Kernel
	drained      []table.Pair   // see override.Manager.CheckDrains
	done         [][]table.Step // carried out since the loop last woke

	overrides  *override.Manager
	weights    *weights
	zeros      *manualZeros
	reconciler *reconciler
	recorder   *recorder
	notifier   *notifier
	sharing    *sharing
	health     *member.Health
	sysctls    *sysctl.Keeper
	liveness   *liveness.Watcher
}

func newLoop(d *Director) *loop {
	first := d.snapshot.Load()
	l := &loop{
		opts: d.opts, snapshot: &d.snapshot, programmedOnce: d.programmedOnce, disk: &d.disk,
		lists: d.opts.Discovery.Lists(), refused: first.refused, configStatus: first.config, kernelStatus: first.kernel,

		overrides:  d.overrides,
		weights:    newWeights(d.opts.Checks),
		zeros:      &manualZeros{enabled: d.opts.KeepZeroWeights, kept: map[table.ServiceKey]map[netip.AddrPort]bool{}},
		reconciler: newReconciler(d.opts.Kernel, d.opts.SNAT, d.opts.SysctlRoot, d.opts.Log),
		recorder:   newRecorder(d.opts.Log, d.opts.Journal),
		notifier:   newNotifier(d.hooks, d.mailer, d.webhook, d.isResponsible, d.opts.Version),
		sharing:    &sharing{cluster: d.opts.Cluster},
		health:     member.NewHealth(d.opts.Cluster),
		sysctls:    sysctl.NewKeeper(d.opts.SysctlRoot, d.opts.Log),
		liveness:   d.liveness,
	}
	// Published maps are never modified, including those of the first snapshot.
	l.configStatus.Reloads, l.kernelStatus.Drifts = maps.Clone(first.config.Reloads), maps.Clone(first.kernel.Drifts)
	l.overrides.Describe = func(p table.Pair) string { return l.run.describe(p) }
	l.use(first.running)
	return l
}

// use makes run the running configuration, in memory only.
func (l *loop) use(run running) {
	l.run = run
	l.recorder.use(run)
	l.health.Use(run.cfg)
	l.sharing.use(run.cfg)
}

// findings are what the loop has found out and decided so far. They are the input of the parts that
// report, which only read them.
type findings struct {
	verdict  func(table.Pair) checker.State
	percents percents
	want     DesiredState
	effects  override.Effects
	causes   map[table.Pair]override.Cause
	adjusted adjustments
	check    func(checker.ID) (checker.Status, bool)
}

func (l *loop) findings() findings {
	return findings{
		verdict: l.weights.verdictIn(l.run), percents: l.weights.percents, want: l.weights.want,
		effects: l.overrides.Effects(), causes: l.overrides.Causes(), adjusted: l.reconciler.adjusted, check: l.opts.Checks.Status,
	}
}

// start adopts the real servers in the kernel and starts the health checks. It
// does so even if ctx has ended, because a clean stop right after the start
// needs to know which virtual services are ours.
func (l *loop) start(ctx context.Context, started time.Time) error {
	have, err := l.opts.Kernel.Read(context.WithoutCancel(ctx))
	if err != nil {
		return fmt.Errorf("read the kernel's table: %w", err)
	}
	cfg := l.run.cfg
	l.reconciler.loadOwned(cfg.Director.StateDir, &l.disk.services)
	l.recorder.add(event.Event{ // the command logs the start
		Kind: event.Daemon, Time: started, After: event.Started,
		Text: fmt.Sprintf("ipvsd %s started with %s and %d virtual services", l.opts.Version, cfg.File, len(cfg.Virtuals)),
	})
	l.overrides.Load(ctx)
	if changed := l.overrides.Config(); changed != cfg {
		l.use(l.run.with(changed))
	}
	l.updateOverrides()
	l.adopt(have, running{})
	l.configureParts()
	return nil
}

// configureParts passes the running configuration to the checker, the address
// keeper and the other parts.
func (l *loop) configureParts() {
	l.opts.Checks.Set(l.run.allChecks()) // first, so that the next round already has verdicts
	l.liveness.Set(liveness.Input{Config: l.run.cfg, IDs: l.run.watches, States: l.opts.Checks.States()})
	l.keepSettings()
	loadFTPModule(l.run.cfg, &l.disk.module, l.opts.Log)
	if l.opts.Addresses != nil {
		l.opts.Addresses.Set(l.run.cfg)
	}
	l.opts.Discovery.Set(l.run.cfg)
	l.notifier.use(l.run)
}

// adopt keeps the weights that the kernel has for the real servers that are new in the configuration.
func (l *loop) adopt(have table.Have, before running) {
	if n := l.weights.adopt(have.State, before, l.run); n > 0 {
		l.opts.Log.Info("adopted real servers from the kernel, their weights stay until the first verdict", "reals", n)
	}
}

// applyReload replaces the running configuration. file is the one without the
// discovered real servers.
func (l *loop) applyReload(file *config.Config, why string) {
	l.recorder.recordReload(file, why)
	l.endManualZeros("the file was reloaded", func(table.Pair) bool { return true })
	l.opts.Discovery.Set(file) // gives new sources their first list
	cfg, refused := l.opts.Discovery.Lists().Merge(file)
	l.refused = refused
	l.replaceConfig(cfg)
	l.configStatus.File, l.configStatus.Hash, l.configStatus.Loaded, l.configStatus.Error = file.File, file.Hash, time.Now(), ""
	l.configStatus.Reloads["ok"]++
	l.notifier.notifyReload()
}

// rejectReload records why a new configuration was refused.
func (l *loop) rejectReload(err error, why string) {
	l.configStatus.Error = err.Error()
	l.configStatus.Reloads["refused"]++
	l.recorder.recordRejectedReload(err, why)
}

// replaceConfig replaces the running configuration. cfg does not have the changes
// of `ipvsd real`.
func (l *loop) replaceConfig(cfg *config.Config) {
	before := l.run
	l.overrides.SetConfig(cfg)
	l.use(before.with(l.overrides.Config()))
	if !sameReals(before.cfg, l.run.cfg) {
		for pair, id := range before.watches {
			if l.run.watches[pair] == "" {
				l.weights.forget(pair, id)
				l.notifier.forget(id)
				l.recorder.add(l.zeros.end(before, "it left the configuration", pair)...)
			}
		}
		have, err := l.opts.Kernel.Read(context.Background())
		if err != nil {
			l.opts.Log.Warn("reading the kernel's table for a new configuration failed, no real servers adopted", "err", err)
		}
		l.adopt(have, before)
	}
	l.configureParts()
}

// round takes the latest verdicts, brings the kernel's table in line with them, and reports the changes.
// It returns an error only if no later round can succeed.
func (l *loop) round(ctx context.Context, full bool) (err error) {
	if full && l.overrides.Config() != l.run.cfg {
		l.replaceConfig(l.overrides.Base())
	}
	states := l.opts.Checks.States()
	before := l.weights.updateVerdicts(l.run, states)
	news := slices.SortedFunc(maps.Keys(before), table.Pair.Compare)
	l.recorder.recordVerdicts(l.findings(), news, before)
	l.recorder.add(l.zeros.end(l.run, "it has a new verdict", news...)...)
	news = append(news, l.weights.updatePercents(l.run)...)

	l.health.Publish(l.run.cfg, states, len(news) > 0)
	differing, events := l.weights.compareDirectors(l.run, l.health.CompareDirectors(states), time.Now())
	l.recorder.add(events...)

	if len(before) > 0 {
		l.liveness.Set(liveness.Input{Config: l.run.cfg, IDs: l.run.watches, States: states})
	}
	unresponsive, events := l.weights.updateUnresponsive(l.run, l.liveness.Failures())
	l.recorder.add(events...)

	// Reading a virtual service alone costs twice as much as reading it with all others.
	if full = full || len(news) > max(maxLoggedSteps, len(l.run.cfg.Virtuals)/2); full {
		err = l.programAll(ctx)
	} else {
		err = l.programServices(ctx, slices.Concat(differing, unresponsive, news))
	}
	switch {
	case ctx.Err() != nil:
		err = nil
	case errors.Is(err, table.ErrReloaded):
	case full && err == nil && l.overrides.Outdated():
		err = l.round(ctx, true) // a drain is over: remove its real server now
	default:
		err = nil // it is in the status, and the next full round tries again
		l.publish()
	}

	l.sharing.publish(l.run, l.findings(), l.drained)
	l.recorder.add(l.notifier.notifyChanges(l.findings(), news, full)...)
	return err
}

// programAll compares the whole table with the desired one and applies the difference.
func (l *loop) programAll(ctx context.Context) error {
	l.keepSettings()
	l.overrides.Save()
	l.updateOverrides()
	snatErr := l.reconciler.applySNAT(snat.Rules(l.run.cfg)) // before a new virtual service forwards connections
	have, readErr := l.reconciler.readAll(ctx)
	want, events := l.weights.decideAll(l.run, l.overrides.Effects(), have.State)
	l.recorder.add(events...)
	if readErr == nil {
		have, readErr = l.reconciler.withCounters(ctx, have.State, want.State, l.overrides.IsDraining)
	}
	err := readErr
	if readErr == nil {
		l.drained = l.overrides.CheckDrains(have, want.State, l.opts.Cluster, time.Now())
		if l.opts.Cluster != nil {
			own, _ := l.opts.OwnAddresses() // none before the network is up
			l.reconciler.setRoles(l.opts.Cluster.Roles(), own)
		}
		l.findManualZeros(have.State)
		var a applied
		a, err = l.reconciler.reconcileAll(ctx, l.target(want), have)
		l.recordApplied(a, have)
	}
	l.health.SetHashTables(l.reconciler.hashTables)

	switch err = cmp.Or(err, snatErr); {
	case endsLoop(ctx, err):
		return err
	case err != nil:
		l.setKernelError(err)
	default:
		if l.kernelStatus.Error != "" {
			l.recorder.recordKernelRecovered()
		}
		l.kernelStatus.Error, l.kernelStatus.Synced, l.kernelStatus.Programmed = "", time.Now(), true
	}
	if readErr == nil {
		l.markProgrammed()
	}
	return err
}

// programServices is like programAll for the virtual services of the given real servers. It leaves the kernel
// alone if their desired state is as it was.
func (l *loop) programServices(ctx context.Context, reals []table.Pair) error {
	want, events := l.weights.decideServices(l.run, l.overrides.Effects(), reals)
	l.recorder.add(events...)
	if len(want.State) == 0 {
		return nil
	}
	have, err := l.reconciler.readServices(ctx, want.State)
	if err == nil {
		l.findManualZeros(have.State)
		var a applied
		a, err = l.reconciler.reconcileServices(ctx, l.target(want), have)
		l.recordApplied(a, have)
	}
	if err != nil && !endsLoop(ctx, err) {
		l.setKernelError(err)
	}
	return err
}

func (l *loop) target(want DesiredState) target {
	return target{l.run, want, l.overrides.Effects(), l.zeros.kept}
}

// endsLoop reports whether no further round follows one that ended with err.
func endsLoop(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, table.ErrReloaded)
}

// recordApplied counts and records what the reconciler has found in the table have, and what it has done.
func (l *loop) recordApplied(a applied, have table.Have) {
	for _, d := range a.drift {
		l.kernelStatus.Drifts[string(d.Kind)]++
	}
	l.done = append(l.done, a.steps)
	l.recorder.recordApplied(l.findings(), a)
	l.recorder.add(l.overrides.Expired(a.steps, have, l.opts.Cluster, time.Now())...)
}

func (l *loop) setKernelError(err error) {
	l.recorder.recordKernelError(err, l.kernelStatus.Error)
	l.kernelStatus.Error = err.Error()
}

// flushEvents writes the events since the loop last woke to the journal.
func (l *loop) flushEvents() {
	if !l.recorder.ready && l.snapshot.Load().isReady(l.opts.Checks) {
		l.recorder.recordReady()
	}
	l.recorder.flush(l.findings())
}

// markProgrammed closes programmedOnce after the table was programmed for the
// first time. A failed step, for example because the kernel lacks a scheduler,
// does not delay this.
func (l *loop) markProgrammed() {
	select {
	case <-l.programmedOnce:
	default:
		close(l.programmedOnce)
		text := "the kernel's table was programmed"
		if l.kernelStatus.Error != "" {
			text += ", but not all of it"
		}
		l.recorder.add(event.Event{WholeRound: true, Kind: event.Daemon, After: event.Programmed, Text: text})
	}
}

// nextDelay returns the time until the next full round.
func (l *loop) nextDelay() time.Duration {
	if l.reconciler.retained > 0 || l.weights.waitsForOthers() {
		return leavingInterval
	}
	if pause := l.overrides.NextCheck(time.Now()); pause > 0 {
		return pause
	}
	return l.weights.sooner(resyncInterval)
}

// stop removes our virtual services if clean_stop is set, unless ctx ended for a
// restart or a failure.
func (l *loop) stop(ctx context.Context) (err error) {
	clean := l.run.cfg.Director.CleanStop && context.Cause(ctx) == context.Canceled
	defer func() {
		l.recorder.recordStop(clean, err)
		l.flushEvents()
		l.disk.wait()
	}()
	if !clean {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	a, failed, err := l.reconciler.removeAll(ctx, l.run.cfg.StaysAtStop)
	if err != nil {
		return fmt.Errorf("clean stop: %v", err)
	}
	l.opts.Log.Info("clean stop", "steps", len(a.steps), "failed", len(failed))
	for i := range a.steps {
		l.recorder.recordStep(l.findings(), a, &a.steps[i], "clean stop")
	}
	if err := l.reconciler.applySNAT(nil); err != nil {
		return fmt.Errorf("clean stop: %v", err)
	}
	if l.opts.Firewall != nil {
		if _, err := firewall.Remove(); err != nil {
			return fmt.Errorf("clean stop: %v", err)
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("clean stop: %s", failureText(failed))
	}
	l.notifier.notifyCleanStop()
	return l.reconciler.disown(l.run.cfg.StaysAtStop)
}

func (l *loop) updateOverrides() {
	l.recorder.add(l.overrides.Update(time.Now(), func(p table.Pair) string { return l.weights.verdictIn(l.run)(p).String() })...)
	l.kernelStatus.Draining = l.overrides.Draining()
	l.recorder.add(l.sharing.updateDirectors(l.overrides.Directors())...)
}

// keepSettings repairs the sysctls, after the rules that IPVS needs behind the firewall:
// without those, net.ipv4.vs.conntrack can break direct routing.
func (l *loop) keepSettings() {
	l.sysctls.Keep(l.run.cfg, l.opts.Firewall != nil && l.opts.Firewall.Keep(l.run.cfg))
}

// followFirewall restores our rules after a change of nftables, such as "flush ruleset".
func (l *loop) followFirewall() {
	l.keepSettings()
	_ = l.reconciler.applySNAT(snat.Rules(l.run.cfg)) // the next full round reports an error
}
