package director

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/discovery"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/firewall"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/notify"
	"github.com/ipvsd/ipvsd/director/pool"
	"github.com/ipvsd/ipvsd/director/snat"
	"github.com/ipvsd/ipvsd/director/sysctl"
	"github.com/ipvsd/ipvsd/director/table"
)

// state is what the parts of the director's loop work on. Only the goroutine of
// Run uses it.
type state struct {
	*Director
	view
	virtuals   map[table.ServiceKey]config.Virtual // the virtual services in the configuration
	verdicts   Verdicts                            // the latest verdicts
	percents   percents
	adopted    map[table.Pair]table.Real // what the kernel had when this process first saw it
	want       DesiredState              // the latest desired state
	programmed table.State               // as last programmed, without the services in which a step failed
	lists      discovery.Lists           // as last merged into cfg
}

// serviceName returns the configured name of a virtual service, or its address
// if it is no longer in the configuration.
func (s *state) serviceName(key table.ServiceKey) string {
	return cmp.Or(s.virtuals[key].Name, key.String())
}

// describe returns the name of a real server or virtual service for use in a
// sentence.
func (s *state) describe(p table.Pair) string {
	if !p.Real.IsValid() {
		return s.serviceName(p.Service)
	}
	return p.Real.String() + " of " + s.serviceName(p.Service)
}

// isServed reports whether a real server of a virtual service gets new connections.
func (s *state) isServed(v config.Virtual) bool {
	reals := s.want.State[v.Service.ServiceKey].Reals
	return slices.ContainsFunc(v.Reals, func(r config.Real) bool { return reals[r.Addr].Weight > 0 })
}

// name returns this director's name: the one in [cluster], or the host name.
func (s *state) name() string {
	if s.cfg.Cluster != nil {
		return s.cfg.Cluster.Name
	}
	name, _ := os.Hostname()
	return name
}

// loop is the director's event loop. It wakes the parts that it consists of;
// only the goroutine of Run uses them.
type loop struct {
	*state
	recorder   *recorder
	weights    *weights
	notifier   *notifier
	reconciler *reconciler
	health     *member.Health
	sharing    *sharing
	sysctls    *sysctl.Keeper
}

func newLoop(d *Director) *loop {
	s := &state{
		Director:   d,
		view:       *d.snapshot.Load(),
		verdicts:   Verdicts{},
		want:       newWanted(0),
		adopted:    map[table.Pair]table.Real{},
		programmed: table.State{},
		lists:      d.opts.Discovery.Lists(),
	}
	// Published maps are never modified, including those of the first snapshot.
	s.config.Reloads, s.kernel.Drifts = maps.Clone(s.config.Reloads), maps.Clone(s.kernel.Drifts)
	s.colocated, s.downHere = map[table.ServiceKey]map[netip.AddrPort]string{}, map[table.Pair]downHere{}
	d.overrides.Describe = s.describe
	r := &recorder{state: s, drifted: map[table.Pair]time.Time{}}
	l := &loop{
		state:      s,
		recorder:   r,
		weights:    &weights{state: s, recorder: r, memory: map[table.ServiceKey]pool.History{}},
		notifier:   &notifier{state: s, recorder: r, sentReals: map[checker.ID]checker.State{}, sentVirtuals: map[table.ServiceKey]bool{}},
		reconciler: &reconciler{state: s, recorder: r, leaving: map[table.Pair]time.Time{}, hashed: table.State{}, hasSNAT: snat.MayExist(d.opts.SysctlRoot)},
		health:     member.NewHealth(d.opts.Cluster),
		sharing:    &sharing{state: s, recorder: r},
		sysctls:    sysctl.NewKeeper(d.opts.SysctlRoot, d.opts.Log),
	}
	l.setConfig(s.cfg)
	return l
}

// setConfig makes cfg the running configuration, in memory only.
func (l *loop) setConfig(cfg *config.Config) {
	l.view.use(cfg)
	l.virtuals = make(map[table.ServiceKey]config.Virtual, len(cfg.Virtuals))
	for _, v := range cfg.Virtuals {
		l.virtuals[v.Service.ServiceKey] = v
	}
	l.health.Use(cfg)
	l.sharing.use(cfg)
}

// start adopts the real servers in the kernel and starts the health checks. It
// does so even if ctx has ended, because a clean stop right after the start
// needs to know which virtual services are ours.
func (l *loop) start(ctx context.Context) error {
	have, err := l.opts.Kernel.Read(context.WithoutCancel(ctx))
	if err != nil {
		return fmt.Errorf("read the kernel's table: %w", err)
	}
	l.reconciler.owned, err = readCreatedServices(l.cfg.Director.StateDir)
	if err != nil {
		l.opts.Log.Warn("record of own virtual services unreadable, only those in the configuration are managed", "err", err)
	}
	if l.reconciler.owned.unknown > 0 {
		l.opts.Log.Warn("record of own virtual services has unreadable entries, possibly of a later version; they stay in the kernel",
			"services", l.reconciler.owned.unknown)
	}
	l.recorder.add(event.Event{ // the command logs the start
		Kind: event.Daemon, Time: l.started, After: event.Started,
		Text: fmt.Sprintf("ipvsd %s started with %s and %d virtual services", l.opts.Version, l.cfg.File, len(l.cfg.Virtuals)),
	})
	l.overrides.Load(ctx)
	if cfg := l.overrides.Config(); cfg != l.cfg {
		l.setConfig(cfg)
	}
	l.updateOverrides()
	l.adopt(have, nil)
	l.configureParts()
	return nil
}

// configureParts passes the running configuration to the checker, the address
// keeper and the other parts.
func (l *loop) configureParts() {
	l.opts.Checks.Set(l.allChecks()) // first, so that the next round already has verdicts
	l.keepSettings()
	loadFTPModule(l.cfg, l.opts.Log)
	if l.opts.Addresses != nil {
		l.opts.Addresses.Set(l.cfg)
	}
	l.opts.Discovery.Set(l.cfg)
	l.notifier.configureNotifications()
}

// adopt remembers the weights that the kernel has for real servers that are new
// in the configuration.
func (l *loop) adopt(have table.Have, before map[table.Pair]checker.ID) {
	n := 0
	for pair := range l.watches {
		if _, ok := before[pair]; ok {
			continue
		}
		if real, ok := have.State[pair.Service].Reals[pair.Real]; ok {
			l.adopted[pair] = real
			n++
		}
	}
	if n > 0 {
		l.opts.Log.Info("adopted real servers from the kernel, their weights stay until the first verdict", "reals", n)
	}
}

// applyReload replaces the running configuration. file is the one without the
// discovered real servers.
func (l *loop) applyReload(file *config.Config, why string) {
	l.recorder.recordReload(file, why)
	l.opts.Discovery.Set(file) // gives new sources their first list
	cfg, refused := l.opts.Discovery.Lists().Merge(file)
	l.refused = refused
	l.replaceConfig(cfg)
	l.config.File, l.config.Hash, l.config.Loaded, l.config.Error = file.File, file.Hash, time.Now(), ""
	l.config.Reloads["ok"]++
	l.notifier.notifyReload()
}

// replaceConfig replaces the running configuration. cfg does not have the changes
// of `ipvsd real`.
func (l *loop) replaceConfig(cfg *config.Config) {
	running, before := l.cfg, l.watches
	l.overrides.SetConfig(cfg)
	l.setConfig(l.overrides.Config())
	if !sameReals(running, l.cfg) {
		for pair, id := range before {
			if l.watches[pair] == "" {
				delete(l.verdicts, pair)
				delete(l.adopted, pair)
				delete(l.notifier.sentReals, id)
				l.hooks.Enqueue(notify.HookRun{Object: string(id)})
			}
		}
		maps.DeleteFunc(l.colocated, func(key table.ServiceKey, _ map[netip.AddrPort]string) bool { _, ok := l.virtuals[key]; return !ok })
		have, err := l.opts.Kernel.Read(context.Background())
		if err != nil {
			l.opts.Log.Warn("reading the kernel's table for a new configuration failed, no real servers adopted", "err", err)
		}
		l.adopt(have, before)
	}
	l.configureParts()
}

// round compares the kernel with the desired state and applies the difference.
// A full round covers the whole table; any other only the virtual services
// whose desired state has changed since the last round.
//
// round returns an error only if no later round can succeed.
func (l *loop) round(ctx context.Context, full bool) error {
	if full && l.overrides.Config() != l.cfg {
		l.replaceConfig(l.overrides.Base())
	}
	states := l.opts.Checks.States()
	news := l.applyVerdicts(states)
	defer l.notifier.notifyChanges(news, full)
	defer func() { l.sharing.publish(l.reconciler.drained) }()
	l.health.Publish(l.cfg, states, len(news) > 0)
	differing := l.weights.compareDirectors(l.health.CompareDirectors(states), time.Now())
	var want DesiredState
	var keys []table.ServiceKey
	var snatErr error
	if full {
		l.keepSettings()
		l.overrides.Save()
		l.updateOverrides()
		l.weights.updateAllHistory()
		want = l.weights.weightInputs().desired(l.cfg)
		l.want = want
		snatErr = l.reconciler.applySNAT(snat.Rules(l.cfg)) // before a new virtual service forwards connections
	} else {
		if keys = l.updateServices(append(differing, news...)); len(keys) == 0 {
			l.publish()
			return nil
		}
		want = DesiredState{State: subset(l.want.State, keys), Waiting: l.want.Waiting, Removed: l.want.Removed}
	}
	err := cmp.Or(l.reconciler.reconcile(ctx, want, keys), snatErr)
	l.health.SetHashTables(l.reconciler.hashTables)
	switch {
	case ctx.Err() != nil:
		return nil
	case errors.Is(err, table.ErrReloaded):
		return err
	case err != nil:
		l.recorder.recordKernelError(err)
		l.kernel.Error = err.Error()
		if full && !errors.Is(err, errReadTable) {
			l.markProgrammed()
		}
	case full:
		if l.kernel.Error != "" {
			l.recorder.recordKernelRecovered()
		}
		l.kernel.Error, l.kernel.Synced, l.kernel.Programmed = "", time.Now(), true
		l.markProgrammed()
	}
	if full && err == nil && l.overrides.Outdated() {
		return l.round(ctx, true) // a drain is over: remove its real server now
	}
	l.publish()
	return nil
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
		if l.kernel.Error != "" {
			text += ", but not all of it"
		}
		l.recorder.add(event.Event{WholeRound: true, Kind: event.Daemon, After: event.Programmed, Text: text})
	}
}

// applyVerdicts stores and records new verdicts, and drops the adopted weights
// of their real servers. It returns the real servers with a new verdict or a
// new agent weight.
func (l *loop) applyVerdicts(states map[checker.ID]checker.State) []table.Pair {
	var news []table.Pair
	before := map[table.Pair]checker.State{}
	for pair, id := range l.watches {
		s, was := states[id], l.verdicts[pair]
		if s == checker.Unknown && l.want.Waiting[pair.Service] {
			// After a reboot, a file that all checks need can be missing. Better serve unchecked than not at all.
			if status, _ := l.opts.Checks.Status(id); status.Void > 1 {
				s = checker.Up
			}
		}
		turnedOff := s == checker.Unknown && was == checker.Up // its check; the real server stays in service
		if s != was && !turnedOff {
			before[pair], l.verdicts[pair] = was, s
			delete(l.adopted, pair)
			news = append(news, pair)
		}
	}
	l.recorder.recordVerdicts(news, before)
	return append(news, l.weights.updatePercents()...)
}

// updateServices recomputes the desired state of the virtual services of the
// given real servers. It returns the services whose desired state has changed.
func (l *loop) updateServices(news []table.Pair) []table.ServiceKey {
	var keys []table.ServiceKey
	s := l.weights.weightInputs()
	seen := map[table.ServiceKey]bool{}
	for _, pair := range news {
		key := pair.Service
		if seen[key] {
			continue
		}
		seen[key] = true
		old, waited := l.want.State[key], l.want.Waiting[key]
		delete(l.want.Waiting, key)
		l.weights.updateHistory(l.virtuals[key], s)
		l.want.add(l.virtuals[key], s)
		if !maps.Equal(old.Reals, l.want.State[key].Reals) || waited != l.want.Waiting[key] {
			keys = append(keys, key)
		}
	}
	return keys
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
	clean := l.cfg.Director.CleanStop && context.Cause(ctx) == context.Canceled
	defer func() { l.recorder.recordStop(clean, err) }()
	if !clean {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	have, err := l.opts.Kernel.Read(ctx)
	if err != nil {
		return fmt.Errorf("clean stop: read the kernel's table: %v", err)
	}
	steps := table.Plan(have.State, table.State{}, l.reconciler.owned.has)
	done, failed := table.Execute(ctx, have.State, steps, l.opts.Kernel.Do)
	l.opts.Log.Info("clean stop", "steps", len(done), "failed", len(failed))
	for _, s := range done {
		l.recorder.recordStep(s, "clean stop", time.Now())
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
	return l.reconciler.owned.set(map[table.ServiceKey]bool{})
}

func (l *loop) updateOverrides() {
	l.recorder.add(l.overrides.Update(time.Now(), func(p table.Pair) string { return l.verdicts[p].String() })...)
	l.kernel.Draining = l.overrides.Draining()
	l.sharing.updateDirectors()
}

// keepSettings repairs the sysctls, after the rules that IPVS needs behind the firewall:
// without those, net.ipv4.vs.conntrack can break direct routing.
func (l *loop) keepSettings() {
	l.sysctls.Keep(l.cfg, l.opts.Firewall != nil && l.opts.Firewall.Keep(l.cfg))
}

// followFirewall restores our rules after a change of nftables, such as "flush ruleset".
func (l *loop) followFirewall() {
	l.keepSettings()
	_ = l.reconciler.applySNAT(snat.Rules(l.cfg)) // the next full round reports an error
}
