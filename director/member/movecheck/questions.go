package movecheck

import (
	"context"
	"errors"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/peers"
)

// question asks the successor for its clients or, without destinations, the former holder for its result.
type question struct {
	Within time.Duration `json:"within"` // only what has happened in this time counts
	subject
	Group string `json:"group,omitempty"`
}

type answer struct {
	Error   string `json:"error,omitempty"`
	Clients period `json:"clients,omitzero"`
	Running bool   `json:"running,omitempty"` // Checker.Arriving of the successor, or the check of the former holder
	Result  Result `json:"result,omitzero"`
}

// Answer answers a request with the topic peers.Moves.
func (c *Checker) Answer(ctx context.Context, request []byte) []byte {
	return peers.AnswerJSON(request, func(q question) answer { return c.answer(ctx, q) })
}

func (c *Checker) answer(ctx context.Context, q question) (a answer) {
	now := time.Now()
	if len(q.Destinations) > 0 {
		a.Running = c.Arriving(q.Group)
		var err error
		if a.Clients, err = c.watch.count(ctx, q.subject, now.Add(-q.Within), now); err != nil {
			a.Error = err.Error()
		}
		return a
	}
	latest, _ := c.checks.Load(q.Group)
	k, ok := latest.(*check)
	if !ok {
		return a
	}
	select {
	case <-k.done:
		if now.Sub(k.ended) <= q.Within {
			a.Result = k.result
		}
	default:
		a.Running = true
	}
	return a
}

func (c *Checker) ask(ctx context.Context, director string, q question) (a answer, _ error) {
	if director == c.Name {
		return c.answer(ctx, q), nil
	}
	err := peers.Moves.AskJSON(ctx, c.Cluster, director, q, &a)
	if err == nil && a.Error != "" {
		err = errors.New(a.Error)
	}
	return a, err
}

func (c *Checker) askForClients(ctx context.Context, successor string, q question) (answer, error) {
	a, err := c.ask(ctx, successor, q)
	if err == nil && len(a.Clients.Each) != len(q.Destinations) {
		err = gossip.ErrUnreadable
	}
	return a, err
}

// Await returns the result of a move that was requested at some time, when the former holder has it.
func (c *Checker) Await(ctx context.Context, move core.Answer, requested time.Time) Result {
	successor := move.Reason.Node
	for ok := true; ok; ok = worker.Sleep(ctx, lookEvery) {
		switch a, err := c.ask(ctx, move.From, question{Within: time.Since(requested), Group: move.Group}); {
		case err != nil:
			return unchecked(successor, err)
		case a.Result.Text != "":
			return a.Result
		case !a.Running:
			return unchecked(successor, errors.New("the VIPs did not move as planned"))
		}
	}
	return unchecked(successor, ctx.Err())
}
