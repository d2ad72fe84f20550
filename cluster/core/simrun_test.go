package core

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/seed"
)

var (
	simSeed     = flag.Uint64("sim.seed", 0, "replay the schedule of this seed and print what happens")
	simRuns     = flag.Int("sim.runs", 0, "how many random schedules; 0: 500, or 4,000 with -sim.full")
	simFull     = flag.Bool("sim.full", false, "run the whole simulator instead of a sample, as make test-election does")
	simFirst    = seed.Flag("sim.first", 1, "the first seed")
	simSlow     = flag.Duration("sim.slow", time.Hour, "print the schedules in which nobody held a group for longer")
	simFailures = flag.Int("sim.failures", 10, "stop after so many failed schedules")
	simTable    = flag.Bool("sim.table", false, "print what the schedules came to by mode")
)

// fullSize reports whether a flag asks for more than the sample of the simulator.
func fullSize() bool { return *simFull || *simRuns > 0 || *simRates > 0 }

// planOf is the plan of a seed.
func planOf(seed uint64) plan {
	r := rand.New(rand.NewPCG(seed, 1))
	pick := func(of ...float64) float64 { return of[r.IntN(len(of))] }
	p := plan{n: int(pick(2, 2, 2, 3, 3, 4, 5)), timers: Standard, delay: ms(2), prepares: true}
	switch {
	case p.n == 2:
		p.quorum = []Policy{Witness, Witness, None}[r.IntN(3)]
		if p.quorum == Witness {
			p.witnesses = r.IntN(3)
		}
	default:
		p.quorum = []Policy{Majority, Majority, None}[r.IntN(3)]
	}
	profiles := []Timers{Standard, Standard, Standard, Standard, Fast, Relaxed}
	p.timers = profiles[r.IntN(len(profiles))]
	if r.IntN(6) == 0 {
		p.timers = Fast // newWorld finds the slowest
		for range p.n {
			p.profiles = append(p.profiles, profiles[r.IntN(len(profiles))])
		}
	}
	p.preempt = r.IntN(3) == 0
	p.loss = pick(0, 0, 0, 0, 0, 0.02, 0.05, 0.1, 0.2, 0.3)
	if r.IntN(6) == 0 {
		p.delay = ms(12)
	}
	if r.IntN(10) == 0 {
		p.slow = ms(20)
	}
	p.tickFirst = r.IntN(2) == 0
	p.codec = r.IntN(16) == 0
	p.replay = r.IntN(8) == 0
	p.isolated = r.IntN(10) == 0
	for range 1 + r.IntN(4)/3 {
		prio := make([]int, p.n)
		for i := range prio {
			prio[i] = 100 + 10*r.IntN(3)
		}
		p.prio = append(p.prio, prio)
	}
	return p
}

func (p plan) String() string {
	s := fmt.Sprintf("%d directors, quorum %s", p.n, p.quorum)
	if p.quorum == Witness || p.witnesses > 0 {
		s += fmt.Sprintf(" (%d)", p.witnesses)
	}
	s += ", " + profileName(p.timers)
	for i, t := range p.profiles {
		s += fmt.Sprintf(", lb%d %s", i+1, profileName(t))
	}
	s += fmt.Sprintf(", loss %.0f %%, delay %s, slow %s, preempt %v, priorities %v", p.loss*100, p.delay, p.slow, p.preempt, p.prio)
	if p.serverPort != outer {
		s += ", two networks, messages on " + portNames[p.clusterPort]
	}
	return s
}

func profileName(t Timers) string {
	return map[time.Duration]string{Standard.Interval: "standard", Fast.Interval: "fast", Relaxed.Interval: "relaxed"}[t.Interval]
}

// mode is what the figures are gathered by.
func (p plan) mode() string {
	profile, loss := profileName(p.timers), "no loss"
	if p.loss > 0 {
		loss = "2-30 % loss"
	}
	if p.slow > 0 {
		loss += ", odd"
	}
	return fmt.Sprintf("%d %-8s %-8s %s", p.n, p.quorum, profile, loss)
}

func replay(seed uint64) (string, string) {
	w := newWorld(seed, planOf(seed))
	w.log = &strings.Builder{}
	failed := w.schedule()
	return failed, w.log.String()
}

// TestSchedules runs random histories of clusters and holds the invariants of
// the protocol against each event of them.
func TestSchedules(t *testing.T) {
	if *simSeed != 0 {
		failed, log := replay(*simSeed)
		t.Logf("%s\n%s", planOf(*simSeed), log)
		if failed != "" {
			t.Error(failed)
		}
		return
	}
	runs := *simRuns
	if runs == 0 {
		runs = 4_000
		if !fullSize() {
			runs = 500
		}
	}
	first := simFirst()
	start := time.Now()
	var (
		mu     sync.Mutex
		failed []uint64
		why    = make(map[uint64]string)
		modes  = make(map[string]worst)
		total  worst
		next   atomic.Uint64
		wg     sync.WaitGroup
	)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for {
				i := next.Add(1) - 1
				if i >= uint64(runs) {
					return
				}
				seed := first + i
				w := newWorld(seed, planOf(seed))
				msg := w.schedule()
				mu.Lock()
				if msg != "" {
					failed, why[seed] = append(failed, seed), msg
				}
				if len(failed) == *simFailures {
					next.Store(uint64(runs))
				}
				if w.check.worst.unheld > *simSlow {
					t.Logf("seed %d (%s): unheld for %s", seed, w.plan, w.check.worst.unheld)
				}
				m := modes[w.plan.mode()]
				m.add(w.check.worst)
				modes[w.plan.mode()] = m
				total.add(w.check.worst)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	sort.Slice(failed, func(i, j int) bool { return failed[i] < failed[j] })
	for _, seed := range failed {
		t.Errorf("seed %d (%s): %s\n\tgo test ./cluster/core -run TestSchedules -v -sim.seed=%d", seed, planOf(seed), why[seed], seed)
	}
	t.Logf("%d schedules, %.1f virtual hours, %d steps, %s; worst dual %s, worst unheld %s", total.runs, total.virtual.Hours(),
		total.steps, time.Since(start).Round(ms(100)), total.dual.Round(ms(1)), total.unheld.Round(ms(1)))
	if *simTable {
		var names []string
		for m := range modes {
			names = append(names, m)
		}
		sort.Strings(names)
		for _, name := range names {
			m := modes[name]
			t.Logf("%-44s %5d runs %6.2f h  dual max %5d ms (%.4f %%)  unheld max %5d ms  claims %d", name, m.runs, m.virtual.Hours(),
				m.dual.Milliseconds(), 100*m.dualTotal.Seconds()/m.virtual.Seconds(), m.unheld.Milliseconds(), m.claims)
		}
	}
}

// TestRareSchedules has schedules that only one of many thousand seeds gives.
func TestRareSchedules(t *testing.T) {
	for seed, what := range map[uint64]string{
		1798750405046844: "the holder restarts while its messages are lost",
		1798750405055327: "the same behind a switch that answers",
		1798750405012172: "in a partition, two directors take a replay for each other's process",
		1798750405042694: "a frozen holder wakes beside one that has restarted",
		1798753499010897: "an accepted fault ends after a restart, and returns",
		1798764256045959: "a frozen holder wakes, and its answers to old pings overtake its yield",
		1798770195194377: "a relaxed director is cut off in a handover, and back just after it has dropped the VIPs",
		1798772606074755: "an accepted fault ends during a restart, and returns",
		1798772429093488: "an accepted fault ends just before the VIPs are adopted, and returns",
		1798772429004479: "a frozen holder resumes while its successor restarts, and has received no advert about the takeover",
		1798772606004782: "three successors in a row get too few votes",
		1798776639111592: "after a partition, an operator names a director whose last advert says that it holds",
		1798780072107381: "a standby stops, and the other one has a slower profile and has not confirmed the holder lately",
	} {
		if failed, log := replay(seed); failed != "" {
			t.Errorf("%s: %s\n%s", what, failed, log)
		}
	}
}
