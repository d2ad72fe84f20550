package cluster

import (
	"context"
	"fmt"

	"github.com/ipvsd/ipvsd/cluster/core"
)

// Move carries out a failover and returns one answer for each group, when all have moved or failed. It ignores f.ID.
func (n *Node) Move(ctx context.Context, f core.Failover) ([]core.Answer, error) {
	results, groups := make(chan core.Answer, core.MaxGroups), 1
	f.ID = results
	err := n.do(ctx, func(l *loop) {
		if f.Group == "" {
			groups = max(len(l.opts.Groups), 1)
		}
		l.push(f)
		l.flush()
	})
	if err != nil {
		return nil, err
	}
	var answers []core.Answer
	for range groups {
		select {
		case a := <-results:
			answers = append(answers, a)
		case <-ctx.Done():
			return nil, fmt.Errorf("failover: %w", ctx.Err())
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

// SetAbilities passes on to the election what a director would serve.
func (n *Node) SetAbilities(a core.Abilities) {
	n.post(func(l *loop) { l.push(a); l.flush() })
}

// Election returns the state of the election, which must not be changed. It does not block.
func (n *Node) Election() core.Status { return n.view.Load().core }
