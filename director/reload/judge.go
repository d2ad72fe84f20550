package reload

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/reload/gate"
)

// Farm says what a file does to clients.
type Farm interface {
	// Judge runs the checks that a file changes, and says what it would stop.
	Judge(context.Context, *config.Config, gate.Question) (gate.Verdict, error)
	NotifyRollback(reason string)
	// Troubles has each virtual service and address whose state is known, with why its clients aren't served, or "".
	Troubles() map[string]string
	Role() Role
}

// Role is a director's place in its cluster at this moment. The zero value is that of a director without a cluster.
type Role struct {
	Standby   map[string]bool // the virtual services whose address it doesn't hold
	Alone     bool            // it hears no other director that hears it, too
	NoHolder  bool            // it knows of no holder for some group
	NoWitness bool            // it would take a group, but no witness answers
}

// Timeout is how long a reload may take, such as one that waits for DNS or checks. It is less than TimeoutStartSec of the unit.
const Timeout = 45 * time.Second

// judge returns an error if cfg must not replace the running configuration. Each way to load a file passes here.
func (r *Reloader) judge(ctx context.Context, cfg *config.Config, q gate.Question) (v gate.Verdict, err error) {
	r.stopWaiting()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.stop, cancel)()
	onDisk := r.watch.content()
	if r.o.Farm == nil {
		return gate.Verdict{Changes: config.Diff(r.running, cfg)}, nil
	}
	q.Running = r.running
	v, err = r.o.Farm.Judge(ctx, cfg, q)
	if err = cmp.Or(err, v.Err()); err != nil {
		return v, err
	}
	if v.Tried && r.watch.content() != onDisk {
		return gate.Verdict{}, fmt.Errorf("%s was changed again while its checks were tried; load it once more", r.o.File)
	}
	for _, w := range v.Warnings {
		r.o.Log.Warn("reload", "warning", w)
	}
	return v, nil
}

// warningsOf returns those of a verdict, like the warnings about the file itself.
func warningsOf(v gate.Verdict) (lines []string) {
	for _, w := range v.Warnings {
		lines = append(lines, "warning: "+w)
	}
	return lines
}
