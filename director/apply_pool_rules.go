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
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/pool"
	"github.com/ipvsd/ipvsd/director/table"
)

// weightInputs has all that decides about the weights at one moment.
type weightInputs struct {
	verdicts  Verdicts
	adopted   map[table.Pair]table.Real
	overrides override.Effects
	watches   map[table.Pair]checker.ID
	percents  percents
	memory    map[table.ServiceKey]pool.History
	now       time.Time
	downHere  map[table.Pair]downHere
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
			State: s.verdicts[pair], Adopted: adopted, KernelWeight: held.Weight,
			Percent: s.percents.of(s.watches[pair]), Overridden: s.overrides[pair] != 0,
		}
		if d, ok := s.downHere[pair]; ok && !d.settled {
			out[i].State = checker.Up
		}
		out[i].RefusesConnections = refuses != nil && out[i].State == checker.Down && refuses(pair)
	}
	return out
}

// weights has the state of package pool. It updates the state and computes the
// weights of the real servers.
type weights struct {
	*state
	recorder *recorder
	memory   map[table.ServiceKey]pool.History // only of virtual services whose rules need a history
	next     time.Time                         // when a weight may change without a new event; zero: never
	crowded  map[table.ServiceKey]bool         // virtual services with more real servers than buckets
}

func (w *weights) weightInputs() weightInputs {
	return weightInputs{w.verdicts, w.adopted, w.overrides.Effects(), w.watches, w.percents, w.memory, time.Now(), w.downHere}
}

// updateAllHistory updates the histories of all virtual services. It drops
// those of services that left the configuration or whose rules no longer need
// one.
func (w *weights) updateAllHistory() {
	s := w.weightInputs()
	w.next = time.Time{}
	maps.DeleteFunc(w.memory, func(key table.ServiceKey, _ pool.History) bool {
		return !w.virtuals[key].Pool.Remembers()
	})
	for _, v := range w.cfg.Virtuals {
		w.updateHistory(v, s)
	}
	w.recordCrowded()
}

// recordCrowded warns once about each virtual service whose hash table has become too
// small. The check of the file doesn't see discovered real servers.
func (w *weights) recordCrowded() {
	before := w.crowded
	w.crowded = map[table.ServiceKey]bool{}
	for _, v := range w.cfg.Virtuals {
		key, buckets := v.Service.ServiceKey, pool.Buckets(v.Service.Scheduler)
		if buckets == 0 || len(v.Reals) <= buckets {
			continue
		}
		if w.crowded[key] = true; !before[key] {
			why := fmt.Sprintf("the scheduler %s has only %d buckets for %d real servers", v.Service.Scheduler, buckets, len(v.Reals))
			w.recorder.add(event.Event{
				Kind: event.Virtual, Pair: table.Pair{Service: key}, Level: slog.LevelWarn, Message: "some real servers get no clients",
				Cause: why, Text: fmt.Sprintf("some real servers of %s get no clients: %s", v.Name, why),
			})
		}
	}
}

func (w *weights) updateHistory(v config.Virtual, s weightInputs) {
	if !v.Pool.Remembers() {
		return
	}
	key := v.Service.ServiceKey
	var refuses func(table.Pair) bool
	if v.Pool.FailOpen.Percent > 0 {
		refuses = func(p table.Pair) bool {
			status, _ := w.opts.Checks.Status(w.watches[p])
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
		about.Text = fmt.Sprintf("%s%s: %s", w.describe(about.Pair), text, e.Why)
		w.recorder.add(about)
	}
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
func (w *weights) updatePercents() (news []table.Pair) {
	before := w.percents
	if w.percents = w.opts.Checks.Percents(); len(before)+len(w.percents) == 0 {
		return nil
	}
	for pair, id := range w.watches {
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
