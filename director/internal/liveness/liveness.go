// Package liveness notices between two health checks that a TCP real server has died, or answers again.
//
//	connections that don't end (counters.go) ─┐
//	resets of real servers (resets.go)       ─┴─▶ suspicion ─▶ handshakes (confirm.go) ─▶ Failure
//
// Clients can cause a suspicion, but only the director's own handshakes decide. They are never completed, so the program
// on the real server doesn't see them. The package makes no verdicts and changes no weights. Its cost has a limit: with
// more real servers, it takes longer.
package liveness

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	// Between two rounds. The long one is for an idle director, and for one with many real servers.
	shortPause = 50 * time.Millisecond
	longPause  = 100 * time.Millisecond

	followUpPause = 250 * time.Millisecond // between two handshakes with a server that has failed
	recheckPause  = 700 * time.Millisecond // at least, between two additional checks of a server that is down
	trustPause    = time.Minute            // between two attempts to get a first answer from a server

	looksPerSecond     = 20 // at servers that seem to be up
	followUpsPerSecond = 40 // of servers that have failed
)

// Prober is the part of the checker that the Watcher uses.
type Prober interface {
	Handshake(ctx context.Context, from netip.Addr, to netip.AddrPort, timeout time.Duration) checker.Result
	Recheck(context.Context, checker.ID)
}

// Checks has the results of the health checks.
type Checks interface {
	Status(checker.ID) (checker.Status, bool)
}

// Failure says that a real server accepts no connections.
type Failure struct {
	Refused bool // as in checker.Result; otherwise it is silent
	Reason  string
	Since   time.Time
}

// Input is what a Watcher watches. Nothing in it may be modified.
type Input struct {
	Config *config.Config
	IDs    map[table.Pair]checker.ID
	States map[checker.ID]checker.State
}

// Watcher watches the real servers. The goroutine of Run owns its state; other goroutines may call Set, Changed and Failures.
type Watcher struct {
	prober  Prober
	checks  Checks
	traffic traffic
	began   time.Time

	input    atomic.Pointer[Input]
	newInput worker.Signal
	failures atomic.Pointer[map[table.Pair]Failure]
	changed  worker.Signal

	servers
	suspects  []*server
	following []*server // those that have a Failure or are down

	looks, followUps allowance
	nextReview       time.Time // of the servers that are not trusted
	answers          chan answer
	running          sync.WaitGroup
}

// answer is the result of one handshake, or of a confirmation.
type answer struct {
	checker.Result
	server *server
	look   bool // not a follow-up
}

// New returns a Watcher without real servers.
func New(prober Prober, checks Checks, log *slog.Logger) *Watcher {
	return &Watcher{
		prober: prober, checks: checks, traffic: &kernelTraffic{log: log}, began: time.Now(),
		newInput: worker.NewSignal(), changed: worker.NewSignal(), answers: make(chan answer),
		looks: allowance{perSecond: looksPerSecond}, followUps: allowance{perSecond: followUpsPerSecond},
	}
}

// Set replaces the input. It never blocks.
func (w *Watcher) Set(in Input) {
	w.input.Store(&in)
	w.newInput.Set()
}

// Changed receives a value when Failures has changed.
func (w *Watcher) Changed() <-chan struct{} { return w.changed }

// Failures returns the real servers that accept no connections. The map must not be modified.
func (w *Watcher) Failures() map[table.Pair]Failure {
	if m := w.failures.Load(); m != nil {
		return *m
	}
	return nil
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	defer w.traffic.close()
	defer w.running.Wait()
	timer := time.NewTimer(longPause)
	defer timer.Stop()
	for {
		next := timer.C
		if len(w.all) == 0 {
			next = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-w.newInput:
			w.use(*w.input.Load())
		case a := <-w.answers:
			w.apply(ctx, a, time.Now())
		case <-next:
			timer.Reset(w.round(ctx, time.Now()))
		}
	}
}

func (w *Watcher) use(in Input) {
	if in.Config != w.cfg {
		w.servers = newServers(in, w.servers)
		w.traffic.watchResets(w.natIPv4, w.natIPv6)
	}
	w.suspects, w.following = nil, nil
	for _, s := range w.all {
		s.down = slices.ContainsFunc(s.reals, func(r real) bool { return in.States[r.id] == checker.Down })
		if s.down || s.failure != nil {
			w.following = append(w.following, s)
		}
		if s.suspected = s.suspected || !s.trusted && !s.down; s.suspected {
			w.suspects = append(w.suspects, s)
		}
	}
	w.publish()
}

// round returns the time until the next one.
func (w *Watcher) round(ctx context.Context, now time.Time) time.Duration {
	if now.After(w.nextReview) {
		w.nextReview = now.Add(trustPause)
		w.use(*w.input.Load())
	}
	suspects, pause := w.traffic.suspects(&w.servers, now)
	for _, s := range suspects {
		if !s.suspected {
			s.suspected, w.suspects = true, append(w.suspects, s)
		}
	}
	w.lookAtSuspects(ctx, now)
	w.followUp(ctx, now)
	if len(w.following) > 0 {
		return shortPause
	}
	return pause
}

// lookAtSuspects begins with the servers that got the most connections since their last sign of life.
func (w *Watcher) lookAtSuspects(ctx context.Context, now time.Time) {
	for len(w.suspects) > 0 && w.looks.left(now) {
		s := slices.MaxFunc(w.suspects, func(a, b *server) int { return cmp.Compare(a.load.unanswered, b.load.unanswered) })
		w.suspects = slices.DeleteFunc(w.suspects, func(other *server) bool { return other == s })
		if s.suspected = false; s.looking || s.failure != nil || !s.trusted && now.Sub(w.began) < s.nextTry {
			continue
		}
		w.looks.use()
		s.looking, s.nextTry = true, now.Sub(w.began)+trustPause
		s.load.settle()
		handshake, to, trusted, roundTrip := w.handshake(s.target), s.target.to.Addr(), s.trusted, s.roundTrip
		w.start(ctx, func() answer {
			if !trusted {
				return answer{handshake(ctx), s, true}
			}
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			w.running.Go(func() { w.traffic.solicit(ctx, to) })
			return answer{confirm(ctx, handshake, roundTrip), s, true}
		})
	}
}

// followUp looks whether the servers that have failed answer again. Those without a verdict against them come first.
func (w *Watcher) followUp(ctx context.Context, now time.Time) {
	age := now.Sub(w.began)
	for w.followUps.left(now) {
		var s *server
		for _, other := range w.following {
			if other.nextFollowUp <= age &&
				(s == nil || s.down && !other.down || s.down == other.down && other.nextFollowUp < s.nextFollowUp) {
				s = other
			}
		}
		if s == nil {
			return
		}
		w.followUps.use()
		s.nextFollowUp = age + followUpPause
		if s.failure != nil && w.passedChecks(s) { // the checks decide, and these handshakes may say nothing about the server
			s.trusted, s.nextTry = false, age
			w.setFailure(s, nil)
		}
		if !s.trusted {
			w.recheck(ctx, s, false, age)
		}
		handshake := w.handshake(s.target)
		w.start(ctx, func() answer { return answer{handshake(ctx), s, false} })
	}
}

// passedChecks reports whether all health checks of a server have succeeded since its failure.
func (w *Watcher) passedChecks(s *server) bool {
	notPassed := func(c checker.Status) bool { return !c.Last.OK || c.Last.Start.Before(s.failure.Since) }
	return !slices.ContainsFunc(s.reals, func(r real) bool {
		status, _ := w.checks.Status(r.id)
		return notPassed(status) || slices.ContainsFunc(status.Checks, notPassed)
	})
}

func (w *Watcher) handshake(t target) func(context.Context) checker.Result {
	return func(ctx context.Context) checker.Result {
		return w.prober.Handshake(ctx, t.from, t.to, handshakeTimeout)
	}
}

// start runs f in a goroutine, which sends the result to Run.
func (w *Watcher) start(ctx context.Context, f func() answer) {
	w.running.Go(func() {
		select {
		case w.answers <- f():
		case <-ctx.Done():
		}
	})
}

func (w *Watcher) apply(ctx context.Context, a answer, now time.Time) {
	s, age := a.server, now.Sub(w.began)
	s.looking = s.looking && !a.look
	switch {
	case a.Void || s.reals == nil:
	case a.OK:
		if s.roundTrip == 0 || a.Duration < s.roundTrip {
			s.roundTrip = a.Duration
		}
		returned := !s.answered
		s.trusted, s.answered, s.lastAnswer = true, true, age
		w.setFailure(s, nil)
		w.recheck(ctx, s, returned, age)
	case a.Start.Sub(w.began) < s.lastAnswer: // a later handshake has succeeded
	default:
		s.answered = false
		if a.Refused && a.Duration > followUpPause { // the kernel has given up ARP, and only a new packet starts it again
			s.nextFollowUp = age
		}
		if s.failure == nil && a.look && s.trusted {
			w.setFailure(s, &Failure{Refused: a.Refused, Reason: a.Reason, Since: now})
		} else if s.failure != nil && a.Refused && !s.failure.Refused {
			w.setFailure(s, &Failure{Refused: true, Reason: a.Reason, Since: s.failure.Since})
		}
	}
}

// recheck runs the health checks that have failed. returned says that the server has just begun to accept connections again.
func (w *Watcher) recheck(ctx context.Context, s *server, returned bool, age time.Duration) {
	if !s.down || !returned && age < s.nextRecheck {
		return
	}
	s.nextRecheck = age + recheckPause
	for _, r := range s.reals {
		if returned || r.repeatable {
			w.prober.Recheck(ctx, r.id)
		}
	}
}

func (w *Watcher) setFailure(s *server, f *Failure) {
	if s.failure == f {
		return
	}
	s.failure = f
	s.load.settle()
	w.following = slices.DeleteFunc(w.following, func(other *server) bool { return other == s })
	if f != nil || s.down {
		w.following = append(w.following, s)
	}
	w.publish()
}

func (w *Watcher) publish() {
	failures := map[table.Pair]Failure{}
	for _, s := range w.following {
		for _, r := range s.reals {
			if s.failure != nil {
				failures[r.pair()] = *s.failure
			}
		}
	}
	if !maps.Equal(failures, w.Failures()) {
		w.failures.Store(&failures)
		w.changed.Set()
	}
}

// allowance limits a rate. It saves up for one second.
type allowance struct {
	perSecond int
	spent     time.Time // until when
}

func (a *allowance) left(now time.Time) bool {
	if earliest := now.Add(-time.Second); a.spent.Before(earliest) {
		a.spent = earliest
	}
	return a.spent.Before(now)
}

func (a *allowance) use() { a.spent = a.spent.Add(time.Second / time.Duration(a.perSecond)) }
