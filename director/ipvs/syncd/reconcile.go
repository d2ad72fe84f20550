package syncd

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/internal/kernel/conns"
)

// loop is the state of the goroutine that owns the daemons.
type loop struct {
	want     Want
	ours     Want // the last want that wasn't zero, until its daemons have stopped
	settled  bool // the daemons have run as wanted at least once
	index    int  // of the interface when the daemons last ran as wanted; 0: unknown
	looked   time.Time
	due      time.Time
	backoff  time.Duration
	problems []string
}

func (l *loop) by(t time.Time) {
	if t.Before(l.due) {
		l.due = t
	}
}

// turn performs the work that is due. After an error, the next turn comes earlier.
func (k *Keeper) turn(now time.Time) {
	l := &k.loop
	if now.Before(l.due) {
		return
	}
	l.looked, l.due = now, now.Add(resyncInterval)
	k.mu.Lock()
	want := k.want
	k.mu.Unlock()
	if want.Interface != l.want.Interface {
		l.index = 0
	}
	if want != l.want {
		l.want, l.settled = want, false
	}
	var s Status
	var err error
	if want == (Want{}) {
		s.Running, err = k.stop()
	} else {
		s.Running, s.Problems, err = k.reconcile()
	}
	if err == nil {
		l.backoff = 0
	} else {
		s.Problems = append(s.Problems, err.Error())
		l.backoff = min(max(2*l.backoff, backoffMin), resyncInterval)
		l.by(now.Add(l.backoff))
	}
	k.publish(s)
}

// reconcile reads the kernel, plans and applies the steps, and reads the kernel
// again.
func (k *Keeper) reconcile() ([]Running, []string, error) {
	l := &k.loop
	l.ours = l.want
	have, err := k.read()
	if err != nil {
		return nil, nil, err
	}
	if have.pressure != conns.Normal {
		l.by(l.looked.Add(eventDelay)) // it may be full soon
	}
	if steps := Plan(have, l.want); len(steps) > 0 {
		if err = k.apply(steps); err == nil {
			l.index = have.Link.Index // from now on, the daemons are bound to it
			have, err = k.read()
		}
		if again := Plan(have, l.want); err == nil && len(again) > 0 {
			err = fmt.Errorf("%s: the kernel accepted it, but it had no effect: %s", again[0], again[0].Reason)
		}
	}
	problems := Problems(have, l.want)
	if err == nil && len(problems) == 0 {
		l.settled, l.index = true, have.Link.Index
	}
	return have.Running, problems, err
}

// read reads the kernel. Where the kernel doesn't show to which interface a daemon
// is bound, it is the one that existed when the daemon last ran as wanted.
func (k *Keeper) read() (Have, error) {
	have, err := k.sys.Read(k.loop.want)
	for i := range have.Running {
		if r := &have.Running[i]; r.Index == 0 {
			r.Index = k.loop.index
		}
	}
	return have, err
}

// apply performs the steps. After a failed step it skips only steps of the same
// role: one running daemon is better than none.
func (k *Keeper) apply(steps []Step) error {
	errs := map[Role]error{}
	for _, s := range steps {
		role := s.Daemon.Role
		if errs[role] != nil {
			continue
		}
		err := k.sys.Do(s)
		if errors.Is(err, errInVRF) && k.loop.want.ManageSysctl {
			err = k.sys.Do(Step{startInVRF, s.Daemon, s.Reason})
		}
		if s.Op == Stop && errors.Is(err, ErrNotRunning) {
			err = nil // the daemon has already stopped
		}
		if err != nil {
			errs[role] = fmt.Errorf("%s: %w", s, err)
			continue
		}
		k.logStep(s)
	}
	return errors.Join(errs[0], errs[Backup], errs[Master])
}

// logStep logs a completed step, with a warning if it repairs what another program
// has changed.
func (k *Keeper) logStep(s Step) {
	log := k.log.Info
	if s.Op == Stop && k.loop.want != (Want{}) || s.Op != Stop && k.loop.settled {
		log = k.log.Warn
	}
	args := []any{"step", s.String(), "reason", s.Reason}
	if s.Op == Stop {
		args = append(args, "before", s.Daemon.String())
	}
	log("sync daemon changed", args...)
}

// stop stops the daemons that this process wanted.
func (k *Keeper) stop() ([]Running, error) {
	l := &k.loop
	if l.ours == (Want{}) {
		return nil, nil
	}
	have, err := k.sys.Read(l.ours)
	if err == nil {
		err = k.apply(Teardown(have, l.ours))
	}
	if err != nil {
		return have.Running, err
	}
	l.ours = Want{} // daemons that start from now on belong to another program
	return nil, nil
}

// publish updates the snapshot and logs new and resolved problems.
func (k *Keeper) publish(s Status) {
	l := &k.loop
	for _, p := range s.Problems {
		if !slices.Contains(l.problems, p) {
			k.log.Warn("connections are not synchronized", "problem", p)
		}
	}
	if len(s.Problems) == 0 && len(l.problems) > 0 {
		k.log.Info("connections are synchronized again")
	}
	s.Want, l.problems = l.want, s.Problems
	k.mu.Lock()
	same := reflect.DeepEqual(k.snapshot, s)
	k.snapshot = s
	k.mu.Unlock()
	if !same {
		k.changed()
	}
}
