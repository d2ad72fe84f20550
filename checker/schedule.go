package checker

import (
	"context"
	"hash/maphash"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// sharedCheck is the check of one Spec and target. All watches with both share it.
type sharedCheck struct {
	key     uint64 // in schedule.jobs
	spec    *Spec  // its Target may lack the address
	target  netip.AddrPort
	probe   probe // if isAsync, other targets share it: use target above, not the one in its Spec
	watches []*watch
	last    Result // latest result that was not void

	at        time.Duration // time of the next run, relative to schedule.begun
	turn      entry         // entry in schedule.turns for the next run
	phased    bool          // the random phase is set; this happens after the first run
	running   bool          // also true while an external command waits for its turn
	unwatched atomic.Bool   // no watch needs the check any more
	async     *asyncRun     // not nil while the Run goroutine runs the check itself
}

// outcome is what a check goroutine sends to the Run goroutine.
type outcome struct {
	job    *sharedCheck
	result Result
	stack  []byte // stack trace if the check panicked, else nil
}

// schedule is the state of the Run goroutine. No other goroutine accesses it or the
// health of any watch.
type schedule struct {
	*Checker
	begun    time.Time
	turns    wheel                   // start times of checks
	limits   wheel                   // deadlines of the checks that the Run goroutine runs
	timerAt  int64                   // tick that the timer is set to; 0: none
	jobs     map[uint64]*sharedCheck // see keyOf
	seed     maphash.Seed
	all      map[ID]checks
	env      *env
	reactor  *reactor // nil until the first check needs it
	ready    chan struct{}
	commands chan struct{}  // has a value for each running external command
	due      []*sharedCheck // buffer reused by fire
	running  sync.WaitGroup
}

// Run runs the checks until ctx ends. It then cancels the checks in progress, waits
// for them and returns nil.
func (c *Checker) Run(ctx context.Context) error {
	s := &schedule{
		Checker:  c,
		begun:    time.Now(),
		jobs:     map[uint64]*sharedCheck{},
		seed:     maphash.MakeSeed(),
		env:      newEnv(),
		ready:    make(chan struct{}),
		commands: make(chan struct{}, c.opts.Commands),
	}
	s.env.path = c.opts.Path
	defer s.env.close()
	defer s.running.Wait()
	defer s.closeAll()
	if c.opts.Probe == nil {
		s.running.Go(func() { s.env.vrfs.watch(ctx) })
	}

	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		s.sleep(timer)
		select {
		case <-ctx.Done():
			return nil
		case <-c.pings:
		case <-c.wake:
			if next := c.next.Swap(nil); next != nil {
				s.set(*next)
			}
		case o := <-c.ended:
			s.finish(o)
		case <-s.ready:
			s.serve(ctx)
		case <-timer.C:
			s.timerAt = 0
			s.fire(ctx)
		}
	}
}

func (s *schedule) now() time.Duration { return time.Since(s.begun) }

// sleep sets the timer to the next tick at which a check starts or times out.
func (s *schedule) sleep(timer *time.Timer) {
	next, ok := s.turns.next()
	if limit, some := s.limits.next(); some && (!ok || limit < next) {
		next, ok = limit, true
	}
	if ok && next != s.timerAt {
		s.timerAt = next
		timer.Reset(time.Duration(next)*tick - s.now())
	}
}

// fire ends checks that exceeded their timeout, starts checks that are due and
// schedules their next run. A check that is still running skips this run, so runs
// of one check never overlap.
func (s *schedule) fire(ctx context.Context) {
	now := s.now()
	if s.reactor != nil {
		s.reactor.closeDelayed()
		s.serve(ctx) // if this process was paused, answers may be waiting that arrived in time
	}
	s.due = s.limits.advance(int64(now/tick), s.due[:0])
	for _, j := range s.due {
		s.expire(j)
	}
	now = s.now()
	s.due = s.turns.advance(int64(now/tick), s.due[:0])
	for i, j := range s.due {
		if i%16 == 15 { // many starts take a while, which must not shorten the timeouts
			now = s.now()
		}
		s.start(ctx, j, now)
		s.reschedule(j, now)
	}
	clear(s.due)
}

// start starts j, either in the Run goroutine or in a new goroutine.
func (s *schedule) start(ctx context.Context, j *sharedCheck, now time.Duration) {
	if j.running {
		return
	}
	j.running = true
	if isAsync(j.probe) {
		s.startAsync(ctx, j, now)
		return
	}
	s.spawn(ctx, j, func() Result {
		if j.spec.Type == External {
			select {
			case s.commands <- struct{}{}: // waits while Options.Commands run
				defer func() { <-s.commands }()
			case <-ctx.Done():
			}
			if j.unwatched.Load() {
				return void("not needed any more")
			}
		}
		return run(ctx, j.probe, nil)
	})
}

// spawn runs a check in a new goroutine, which sends the result to the Run goroutine.
func (s *schedule) spawn(ctx context.Context, j *sharedCheck, check func() Result) {
	s.running.Go(func() {
		r, stack := recoverPanic(check)
		select {
		case s.ended <- outcome{j, r, stack}:
		case <-ctx.Done():
		}
	})
}

// spread is the average time between the first runs of new checks. It is shorter if
// the first runs would otherwise take longer than one interval.
const spread = time.Millisecond

// scheduleFirst spreads the first runs of new checks over a short time.
func (s *schedule) scheduleFirst(fresh []*sharedCheck) {
	now := s.now()
	for _, j := range fresh {
		j.phased = false
		j.at = now + rand.N(min(j.spec.Interval, time.Duration(len(fresh))*spread))
		s.enter(j)
	}
}

// reschedule schedules the next run of j. The first run starts early, to get a verdict
// soon. From the second run on, j has a random phase, so that checks that first ran
// together are spread over the interval.
func (s *schedule) reschedule(j *sharedCheck, now time.Duration) {
	if !j.phased {
		j.phased = true
		// About twenty groups per interval spread the load well enough, and the checks of one
		// group share their wake-ups.
		grain := min(max((j.spec.Interval/20).Truncate(tick), tick), 10*tick)
		j.at = (now + rand.N(j.spec.Interval)).Truncate(grain) + grain
	} else {
		j.at += j.spec.Interval
		if j.at <= now { // the timer fired late: skip missed runs, keep the phase
			j.at += (now-j.at)/j.spec.Interval*j.spec.Interval + j.spec.Interval
		}
	}
	s.enter(j)
}

// enter adds j to s.turns at the tick nearest to j.at.
func (s *schedule) enter(j *sharedCheck) { s.turns.add(&j.turn, int64((j.at+tick/2)/tick)) }

// finish applies a result to every watch of the check.
func (s *schedule) finish(o outcome) {
	j := o.job
	j.running = false
	if o.stack != nil && o.result.Reason != j.last.Reason { // log a repeated panic only once
		s.opts.Log.Error("check panicked", "type", j.spec.Type, "target", j.target, "err", o.result.Reason, "stack", string(o.stack))
	}
	if r := &o.result; !r.OK && !r.Void && s.opts.Excuse != nil {
		if why := s.opts.Excuse(r.Start); why != "" {
			r.Void, r.Refused, r.Reason = true, false, why+": "+r.Reason
		}
	}
	if !o.result.Void {
		j.last = o.result
	}
	changed := false
	for _, w := range j.watches {
		if s.opts.Observe != nil {
			s.opts.Observe(w.id, o.result)
		}
		changed = apply(w, o.result) || changed
	}
	if changed {
		s.signalChange()
	}
	s.drop(j)
}

// apply adds one result to the history of a watch. It reports whether the state or
// the requested weight changed.
func apply(w *watch, r Result) (changed bool) {
	if !r.Void {
		w.health, changed = w.health.Step(r.OK)
	}
	became := changed
	w.update(func(st *Status) {
		st.Last = r
		st.State, st.Streak = w.health.State, w.health.Streak
		if !r.CertUntil.IsZero() {
			st.CertUntil = r.CertUntil
		}
		if r.HasWeight && r.Percent != st.Percent {
			st.Percent, changed = r.Percent, true
		}
		switch {
		case r.Void:
			st.Void++
		case r.OK:
			st.Good++
		default:
			st.Bad++
			st.LastFailure = new(r)
		}
		if became {
			st.Since = r.Start.Add(r.Duration)
		}
	})
	return changed
}
