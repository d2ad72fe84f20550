package movecheck

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/peers"
)

var errMovedOn = errors.New("the VIPs have moved meanwhile")

// takeBack undoes a move. The successor is at fault only if clients are served here again.
func (c *Checker) takeBack(ctx context.Context, m Move, successor string, f failure) Result {
	r := Result{Failed: true, Text: fmt.Sprintf("clients failed on %s: %s", successor, f.text)}
	switch err := c.undo(ctx, m.group, successor, c.Name); {
	case errors.Is(err, errMovedOn):
		return Result{Text: fmt.Sprintf("the VIPs left %s again before ipvsd could check that it serves clients", successor)}
	case err != nil:
		r.Text += fmt.Sprintf("; the VIPs could not go back to %s: %v", c.Name, err)
		return r
	}
	r.Back = true
	r.Text += "; the VIPs went back to " + c.Name
	switch again := c.clientsAgain(ctx, m, subject{Destinations: f.at}); {
	case again.All.Served > 0:
		r.Text += ", which serves clients again"
		if err := c.blame(ctx, successor, m.group, f); err != nil {
			r.Text += fmt.Sprintf("; the status will not show this: %v", err)
		}
	case f.silence && again.All.Failed == 0 && again.Share > 0:
		err := c.undo(ctx, m.group, c.Name, successor)
		if err == nil {
			return Result{Text: fmt.Sprintf("clients paused, also while the VIPs were briefly back on %s, "+
				"so it is unknown whether %s serves clients", c.Name, successor)}
		}
		r.Text += fmt.Sprintf(", where no client arrived either, and the failover could not be repeated: %v", err)
	default:
		r.Text += fmt.Sprintf(", where no client was served either, so %s may not be the cause", successor)
	}
	return r
}

func (c *Checker) undo(ctx context.Context, group, from, to string) error {
	if c.Holder(ctx, group) != from {
		return errMovedOn
	}
	answers, err := c.Cluster.Move(ctx, core.Failover{Group: group, From: from, To: to, Force: true, Undo: true})
	switch {
	case err != nil:
		return err
	case !answers[0].OK:
		return errors.New(answers[0].Reason.String())
	case answers[0].From != from:
		return errMovedOn
	}
	return nil
}

// clientsAgain counts the clients after a return, until one is served. A return takes as long as any move.
func (c *Checker) clientsAgain(ctx context.Context, m Move, s subject) (p period) {
	back := time.Now()
	for arrived := back; p.All.Served == 0 && time.Since(arrived) < max(longestAfter, m.allowance()) && worker.Sleep(ctx, lookEvery); {
		if c.Arriving(m.group) && time.Since(back) < longestHook {
			arrived = time.Now()
		}
		p, _ = c.watch.count(ctx, s, back, time.Now()) // it is open
	}
	return p
}

func (c *Checker) blame(ctx context.Context, successor, group string, f failure) error {
	ctx, cancel := context.WithTimeout(ctx, peers.Moves.Timeout)
	defer cancel()
	at := time.Now().UTC().Format("2006-01-02 15:04 MST")
	return c.Blame(ctx, successor, group, fmt.Sprintf("its clients failed after a failover at %s: %s", at, f.text))
}
