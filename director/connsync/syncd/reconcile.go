package syncd

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
)

// loop is the state of the goroutine that owns the daemons.
type loop struct {
	want     Want
	settled  bool // the daemons have run as wanted at least once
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
	s, err := k.reconcile()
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
func (k *Keeper) reconcile() (Status, error) {
	l := &k.loop
	have, err := k.sys.Read()
	if err != nil {
		return Status{}, err
	}
	if have.pressure != conns.Normal {
		l.by(l.looked.Add(eventDelay)) // it may be full soon
	}
	if steps := Plan(have, l.want); len(steps) > 0 {
		if err = k.apply(steps); err == nil {
			have, err = k.sys.Read()
		}
		if again := Plan(have, l.want); err == nil && len(again) > 0 {
			err = fmt.Errorf("%s: the kernel accepted it, but it had no effect: %s", again[0], again[0].Reason)
		}
	}
	problems := Problems(have, l.want)
	if err == nil && len(problems) == 0 {
		l.settled = true
	}
	return Status{have.Running, problems}, err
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
	if s.Op == Stop || k.loop.settled {
		log = k.log.Warn
	}
	args := []any{"step", s.String(), "reason", s.Reason}
	if s.Op == Stop {
		args = append(args, "before", s.Daemon.String())
	}
	log("sync daemon changed", args...)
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
	l.problems = s.Problems
	k.mu.Lock()
	same := reflect.DeepEqual(k.snapshot, s)
	k.snapshot = s
	k.mu.Unlock()
	if !same {
		k.changed()
	}
}
