package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/worker"
)

// Move carries out a failover and returns one answer for each group, when all have moved or failed. It ignores f.ID.
// It begins none after ctx has ended.
func (n *Node) Move(ctx context.Context, f core.Failover) ([]core.Answer, error) {
	results, groups := make(chan core.Answer, core.MaxGroups), 1
	f.ID = results
	var claimed atomic.Bool // by the loop, or by the caller that gives up
	err := n.do(ctx, func(l *loop) {
		if ctx.Err() != nil || claimed.Swap(true) {
			return
		}
		if f.Group == "" {
			groups = max(len(l.opts.Groups), 1)
		}
		l.push(f)
		l.flush()
	})
	if !claimed.Swap(true) {
		return nil, fmt.Errorf("the failover was not begun: %w", cmp.Or(err, ctx.Err()))
	}
	const unknown = "the failover was begun, but its outcome is unknown: %w"
	if err != nil {
		return nil, fmt.Errorf(unknown, err)
	}
	var answers []core.Answer
	for range groups {
		select {
		case a := <-results:
			answers = append(answers, a)
		case <-ctx.Done():
			return nil, fmt.Errorf(unknown, ctx.Err())
		}
	}
	_ = n.do(ctx, func(l *loop) { l.publish(l.stepAt) }) // so that Election is not older than the answers
	return answers, nil
}

// CancelMoves is for a restart: it cancels the moves that have not begun, and later ones. Election then shows the others.
func (n *Node) CancelMoves(ctx context.Context) {
	_ = n.do(ctx, func(l *loop) { // without the loop, nothing moves
		l.push(core.Restart{})
		l.flush()
		l.publish(l.stepAt)
	})
}

const (
	unpinEvery = 100 * time.Millisecond
	unpinLimit = 3 * time.Second
)

// Unpin ends the operator's choice of a holder for all groups, so that preemption applies again.
func (n *Node) Unpin(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, unpinLimit)
	defer cancel()
	for {
		var pending error
		if err := n.do(context.WithoutCancel(ctx), func(l *loop) {
			if pending = ctx.Err(); pending != nil {
				return
			}
			l.push(core.Unpin{})
			l.flush()
			pending = checkUnpinned(l.core.Status())
		}); err != nil {
			return err
		}
		if pending == nil || !worker.Sleep(limited, unpinEvery) {
			return pending
		}
	}
}

func checkUnpinned(s core.Status) error {
	for _, g := range s.Groups {
		if g.Holder == "" {
			return fmt.Errorf("no director is known to be active for group %s", g.Name)
		}
		pinned := func(o core.GroupState) bool { return o.ID == core.ID(g.Name) && o.Flags&core.Pinned != 0 }
		for _, p := range s.Peers {
			if p.Name == g.Holder && slices.ContainsFunc(p.Groups, pinned) {
				return fmt.Errorf("group %s stays pinned to %s", g.Name, p.Name)
			}
		}
	}
	return nil
}

// SetAbilities passes on to the election what a director would serve.
func (n *Node) SetAbilities(a core.Abilities) {
	n.post(func(l *loop) { l.push(a); l.flush() })
}

// Election returns the state of the election, which must not be changed. It does not block.
func (n *Node) Election() core.Status { return n.view.Load().core }
