package director

import (
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/internal/liveness"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/pool"
	"github.com/ipvsd/ipvsd/director/table"
)

// weightInputs has all that decides about the weights at one moment.
type weightInputs struct {
	verdict   func(table.Pair) checker.State
	adopted   map[table.Pair]table.Real
	overrides override.Effects
	watches   map[table.Pair]checker.ID
	percents  percents
	memory    map[table.ServiceKey]pool.History
	now       time.Time
	downHere  map[table.Pair]downHere

	unresponsive map[table.Pair]liveness.Failure
	kernel       table.State // only to save memory: the result shares what is equal
}

// servers returns the real servers of a virtual service as input for package
// pool.
func (s weightInputs) servers(v config.Virtual, refuses func(table.Pair) bool) []pool.Server {
	out := make([]pool.Server, len(v.Reals))
	for i, r := range v.Reals {
		pair := table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}
		held, adopted := s.adopted[pair]
		out[i] = pool.Server{
			Addr: r.Addr, Weight: r.Weight, Tier: r.Tier,
			State: s.verdict(pair), Adopted: adopted, KernelWeight: held.Weight,
			Percent: s.percents.of(s.watches[pair]), Overridden: s.overrides[pair] != 0,
		}
		if d, ok := s.downHere[pair]; ok && !d.settled {
			out[i].State = checker.Up
		}
		failure, unresponsive := s.unresponsive[pair]
		out[i].Unresponsive = unresponsive
		out[i].RefusesConnections = failure.Refused || refuses != nil && out[i].State == checker.Down && refuses(pair)
	}
	return out
}

// weights computes the desired state from the verdicts, their history and the overrides.
type weights struct {
	checks Checks // only read

	verdicts map[checker.ID]checker.State
	percents percents
	adopted  map[table.Pair]table.Real         // what the kernel had when this process first saw it
	memory   map[table.ServiceKey]pool.History // only of virtual services whose rules need a history
	next     time.Time                         // when a weight may change without a new event; zero: never
	crowded  map[table.ServiceKey]bool         // virtual services with more real servers than buckets
	want     DesiredState                      // the latest result

	unresponsive map[table.Pair]liveness.Failure // real servers that accept no connections

	downHere    map[table.Pair]downHere // real servers that only this director sees down
	otherTables differing               // directors whose kernels have other hash tables
	otherReals  differing               // directors that discovered other real servers
}

func newWeights(checks Checks) *weights {
	return &weights{
		checks: checks, verdicts: map[checker.ID]checker.State{}, adopted: map[table.Pair]table.Real{},
		memory: map[table.ServiceKey]pool.History{}, want: newWanted(0), downHere: map[table.Pair]downHere{},
	}
}

func (w *weights) inputs(run running, overrides override.Effects) weightInputs {
	return weightInputs{
		verdict: w.verdictIn(run), adopted: w.adopted, overrides: overrides, watches: run.watches, percents: w.percents,
		memory: w.memory, now: time.Now(), downHere: w.downHere, unresponsive: w.unresponsive,
	}
}

func (w *weights) verdictIn(run running) func(table.Pair) checker.State {
	return func(p table.Pair) checker.State { return w.verdicts[run.watches[p]] }
}

// adopt remembers the weights that the kernel has for the real servers that are in run but not in before.
// It returns their number.
func (w *weights) adopt(have table.State, before, run running) (n int) {
	for pair := range run.watches {
		if real, ok := have[pair.Service].Reals[pair.Real]; ok && before.watches[pair] == "" {
			w.adopted[pair] = real
			n++
		}
	}
	return n
}

// forget drops what is known about a real server that left the configuration.
func (w *weights) forget(pair table.Pair, id checker.ID) {
	delete(w.verdicts, id)
	delete(w.adopted, pair)
}

// updateVerdicts stores new verdicts, and drops the adopted weights of their real servers. It returns
// the verdicts that they replace.
func (w *weights) updateVerdicts(run running, states map[checker.ID]checker.State) (before Verdicts) {
	before = Verdicts{}
	for pair, id := range run.watches {
		s, was := states[id], w.verdicts[id]
		if s == checker.Unknown && w.want.Waiting[pair.Service] {
			// After a reboot, a file that all checks need can be missing. Better serve unchecked than not at all.
			if status, _ := w.checks.Status(id); status.Void > 1 {
				s = checker.Up
			}
		}
		turnedOff := s == checker.Unknown && was == checker.Up // its check; the real server stays in service
		if s != was && !turnedOff {
			before[pair], w.verdicts[id] = was, s
			delete(w.adopted, pair)
		}
	}
	return before
}

// decideAll returns the desired state of all virtual services. It drops the histories of those that
// left the configuration or whose rules no longer need one.
func (w *weights) decideAll(run running, overrides override.Effects, kernel table.State) (DesiredState, []event.Event) {
	s := w.inputs(run, overrides)
	s.kernel, w.next = kernel, time.Time{}
	maps.DeleteFunc(w.memory, func(key table.ServiceKey, _ pool.History) bool {
		return !run.virtuals[key].Pool.Remembers()
	})
	var events []event.Event
	for _, v := range run.cfg.Virtuals {
		events = append(events, w.updateHistory(run, v, s)...)
	}
	w.want = s.desired(run.cfg)
	return w.want, append(events, w.updateCrowded(run.cfg)...)
}

// decideServices recomputes the virtual services of the given real servers. It returns the desired
// state of those that have changed.
func (w *weights) decideServices(run running, overrides override.Effects, reals []table.Pair) (DesiredState, []event.Event) {
	s := w.inputs(run, overrides)
	changed := DesiredState{State: table.State{}, Waiting: w.want.Waiting, Removed: w.want.Removed, suspended: w.want.suspended}
	var events []event.Event
	seen := map[table.ServiceKey]bool{}
	for _, pair := range reals {
		key := pair.Service
		if seen[key] {
			continue
		}
		seen[key] = true
		old, waited, suspended := w.want.State[key], w.want.Waiting[key], w.want.suspended[key]
		delete(w.want.Waiting, key)
		events = append(events, w.updateHistory(run, run.virtuals[key], s)...)
		w.want.add(run.virtuals[key], s)
		now := w.want.State[key]
		if !maps.Equal(old.Reals, now.Reals) || waited != w.want.Waiting[key] || !maps.Equal(suspended, w.want.suspended[key]) {
			changed.State[key] = now
		}
	}
	return changed, events
}

// updateCrowded returns one warning for each virtual service whose hash table has become too
// small. The check of the file doesn't see discovered real servers.
func (w *weights) updateCrowded(cfg *config.Config) (events []event.Event) {
	before := w.crowded
	w.crowded = map[table.ServiceKey]bool{}
	for _, v := range cfg.Virtuals {
		key, buckets := v.Service.ServiceKey, pool.Buckets(v.Service.Scheduler)
		if buckets == 0 || len(v.Reals) <= buckets {
			continue
		}
		if w.crowded[key] = true; !before[key] {
			why := fmt.Sprintf("the scheduler %s has only %d buckets for %d real servers", v.Service.Scheduler, buckets, len(v.Reals))
			events = append(events, event.Event{
				Kind: event.Virtual, Pair: table.Pair{Service: key}, Level: slog.LevelWarn, Message: "some real servers get no clients",
				Cause: why, Text: fmt.Sprintf("some real servers of %s get no clients: %s", v.Name, why),
			})
		}
	}
	return events
}

func (w *weights) updateHistory(run running, v config.Virtual, s weightInputs) (out []event.Event) {
	if !v.Pool.Remembers() {
		return nil
	}
	key := v.Service.ServiceKey
	var refuses func(table.Pair) bool
	if v.Pool.FailOpen.Percent > 0 {
		refuses = func(p table.Pair) bool {
			status, _ := w.checks.Status(run.watches[p])
			return pool.RefusesConnections(status)
		}
	}
	memory, events := pool.Update(v.Pool, s.servers(v, refuses), w.memory[key], s.now)
	w.memory[key] = memory
	if next := memory.Next(v.Pool, s.now); !next.IsZero() && (w.next.IsZero() || next.Before(w.next)) {
		w.next = next
	}
	for _, e := range events {
		about := event.Event{Pair: table.Pair{Service: key, Real: e.Real}, Kind: event.Virtual, Cause: e.Why, Message: e.Text}
		text, alarm := ": "+e.Text, slog.LevelError
		if e.Real.IsValid() {
			about.Kind = event.Weight
			text, alarm = " "+strings.TrimPrefix(e.Text, "real server "), slog.LevelWarn
		}
		if e.Alarm {
			about.Level = alarm
		}
		about.Text = fmt.Sprintf("%s%s: %s", run.describe(about.Pair), text, e.Why)
		out = append(out, about)
	}
	return out
}

// percents has the weights that the agents of real servers ask for, in percent of the
// configured weight. Those at 100 % are left out.
type percents map[checker.ID]uint16

func (p percents) of(id checker.ID) uint16 {
	if n, ok := p[id]; ok {
		return n
	}
	return 100
}

// updatePercents returns the real servers whose agents ask for another weight.
func (w *weights) updatePercents(run running) (news []table.Pair) {
	before := w.percents
	if w.percents = w.checks.Percents(); len(before)+len(w.percents) == 0 {
		return nil
	}
	for pair, id := range run.watches {
		if before.of(id) != w.percents.of(id) {
			news = append(news, pair)
		}
	}
	return news
}

// sooner returns pause, or the time until a weight may change if that is
// shorter.
func (w *weights) sooner(pause time.Duration) time.Duration {
	if w.next.IsZero() {
		return pause
	}
	return min(pause, max(time.Until(w.next), time.Millisecond))
}

// assignment returns what package pool decided about a real server.
func assignment(notes map[table.ServiceKey]pool.Decision, v config.Virtual, addr netip.AddrPort) pool.Assignment {
	d, ok := notes[v.Service.ServiceKey]
	i := slices.IndexFunc(v.Reals, func(r config.Real) bool { return r.Addr == addr })
	if !ok || i < 0 || i >= len(d.Assignments) {
		return pool.Assignment{}
	}
	return d.Assignments[i]
}
