// Package peers asks other directors. It has the table of topics, their time limits, and what all protocols do with a request
// and its reply. The packages that own the topics define their content, which must stay readable for earlier releases.
//
// A release that doesn't know a topic gives no reply, so the request times out.
package peers

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/gossip"
)

// Topic is one protocol between directors.
type Topic struct {
	ID byte // the first byte of a request

	Timeout time.Duration // of one request; 0: the caller limits the whole exchange
	echoed  bool          // a reply begins with ID, too
}

// The topics.
var (
	Abilities = Topic{ID: 'a'}
	Rollout   = Topic{ID: 'f', Timeout: time.Second, echoed: true}
	Lossless  = Topic{ID: 'l', Timeout: 2 * time.Second}
	Moves     = Topic{ID: 'm', Timeout: 2 * time.Second}
	Overrides = Topic{ID: 'o', Timeout: time.Second, echoed: true}
	Problems  = Topic{ID: 'p'}
	Writers   = Topic{ID: 'w', Timeout: 500 * time.Millisecond}
)

// Transport carries a request to a director, and returns the reply.
type Transport interface {
	Request(ctx context.Context, director string, question []byte) ([]byte, error)
}

// Ask sends a question and returns the reply, both without the topic's ID.
func (t Topic) Ask(ctx context.Context, via Transport, director string, question []byte) ([]byte, error) {
	if t.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.Timeout)
		defer cancel()
	}
	reply, err := via.Request(ctx, director, append([]byte{t.ID}, question...))
	switch {
	case err != nil || !t.echoed:
		return reply, err
	case len(reply) == 0 || reply[0] != t.ID:
		return nil, gossip.ErrUnreadable
	}
	return reply[1:], nil
}

// AskJSON is like Ask with JSON in both directions. It stores the reply in the value that answer points to.
func (t Topic) AskJSON(ctx context.Context, via Transport, director string, question, answer any) error {
	request, _ := json.Marshal(question) // plain values
	reply, err := t.Ask(ctx, via, director, request)
	if err == nil && json.Unmarshal(reply, answer) != nil {
		return gossip.ErrUnreadable
	}
	return err
}

// AnswerJSON returns the reply to a request of AskJSON, or nil if that is unreadable.
func AnswerJSON[Q, A any](request []byte, answer func(Q) A) []byte {
	var question Q
	if json.Unmarshal(request[1:], &question) != nil {
		return nil
	}
	reply, _ := json.Marshal(answer(question)) // plain values
	return reply
}

// AskAll calls ask for all directors at the same time, and returns the results in their order.
func AskAll[D, R any](directors []D, ask func(D) R) []R {
	results := make([]R, len(directors))
	var all sync.WaitGroup
	for i, d := range directors {
		all.Go(func() { results[i] = ask(d) })
	}
	all.Wait()
	return results
}
